// A browser streams a download to the disk, and shows no reason if it fails. So the server first tries it without the
// file, and the download begins by itself if there is nothing to tell.

import { useEffect } from "preact/hooks";
import { Button, closeDialog, Dialog, ErrorNotice, Progress } from "../kit";
import { messagesUrl, type ReadQuery, save } from "./api";
import { DoubtNotices, doubtsOf, useCount } from "./counting";
import { t } from "./texts";

export function DownloadDialog({ topic, query }: { topic: string; query: ReadQuery }) {
  const { count, isComplete, fraction, error, ...start } = useCount(topic, { ...query, check: "true" });
  const doubts = { ...start, ...count };
  const download = () => {
    // Undecoded messages that the user has not been told of make the download fail.
    save(messagesUrl(topic), topic, { ...query, allow_undecoded: count?.undecoded ? "true" : "" });
    closeDialog();
  };
  const isClean = isComplete && doubtsOf(doubts).length === 0;
  useEffect(() => {
    if (isClean) download();
  }, [isClean]);
  if (error !== undefined) {
    return (
      <Dialog title={t.download}>
        <ErrorNotice error={error} />
      </Dialog>
    );
  }
  return (
    <Dialog title={t.download}>
      <p>{isComplete ? t.counted(count?.count ?? 0) : t.checking}</p>
      {!isComplete && <Progress fraction={fraction} label={t.progress} />}
      <DoubtNotices {...doubts} />
      <footer class="row">
        <Button onClick={download}>{isComplete ? t.downloadAnyway : t.downloadNow}</Button>
      </footer>
    </Dialog>
  );
}
