// Single sign-on: the button that leaves for the provider, and the page to which the provider sends the browser back.

import { useEffect, useState } from "preact/hooks";
import { Button, Card, Notice, send } from "../kit";
import { messageOf } from "../kit/http";
import { t } from "./texts";

export const RETURN_PATH = "/ui/sso";

interface NextPage {
  url: string;
}

function Failure({ message }: { message: string }) {
  return (
    <Notice tone="bad" title={t.signOnFailed}>
      {message}
    </Notice>
  );
}

export function SignOnButton({ cluster }: { cluster: string }) {
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string>();
  const start = async () => {
    setBusy(true);
    setFailure(undefined);
    await send<NextPage>("POST", "/api/sso/start", { cluster, page: location.href }).then(
      ({ url }) => location.assign(url),
      (error: unknown) => setFailure(messageOf(error)),
    );
    // The browser's Back button can show this page again as it was left.
    setBusy(false);
  };
  return (
    <>
      {failure && <Failure message={failure} />}
      <Button kind="primary" onClick={start} disabled={isBusy}>
        {t.singleSignOn}
      </Button>
    </>
  );
}

export function SignOnReturn() {
  const [failure, setFailure] = useState<string>();
  useEffect(() => {
    const response = Object.fromEntries(new URLSearchParams(location.search));
    // The provider also sends the browser here after a logout.
    if (response.state === undefined) return location.replace("/ui/");
    // The code must not stay in the browser's history.
    history.replaceState(null, "", RETURN_PATH);
    send<NextPage>("POST", "/api/sso/finish", response).then(
      ({ url }) => location.replace(url),
      (error: unknown) => setFailure(messageOf(error)),
    );
  }, []);
  return (
    <main class="alone">
      <Card>
        {failure ? (
          <>
            <Failure message={failure} />
            <Button onClick={() => location.replace("/ui/")}>{t.backToLogin}</Button>
          </>
        ) : (
          <p class="muted">{t.signingOn}</p>
        )}
      </Card>
    </main>
  );
}
