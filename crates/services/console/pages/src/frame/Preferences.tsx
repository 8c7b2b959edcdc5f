// The switches for the time zone, the language, and light and dark. Until the user chooses, the browser decides.

import { Button, language, Select } from "../kit";
import { switchLanguage } from "../kit/language";
import { recall, remember } from "../kit/store";
import { isUtc, switchZone } from "../kit/time";
import { t } from "./texts";

const root = document.documentElement;
root.dataset.theme = recall("theme") ?? "";

function switchTheme() {
  const usual = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (root.dataset.theme || usual) === "dark" ? "light" : "dark";
  root.dataset.theme = next === usual ? "" : next;
  remember("theme", root.dataset.theme);
}

export function Preferences() {
  return (
    <>
      <span class="zone">
        <Select
          aria-label={t.zone}
          value={isUtc ? "utc" : "local"}
          options={[
            ["local", t.localTime],
            ["utc", "UTC"],
          ]}
          onChange={(zone) => switchZone(zone === "utc")}
        />
      </span>
      <Button kind="quiet" onClick={() => switchLanguage(language === "en" ? "zh-CN" : "en")}>
        {t.otherLanguage}
      </Button>
      <Button kind="quiet" icon="theme" label={t.theme} onClick={switchTheme} />
    </>
  );
}
