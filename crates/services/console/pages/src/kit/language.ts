// English or Simplified Chinese. The language is fixed while the page is loaded, so texts are plain constants.

import { recall, remember } from "./store";

export type Language = "en" | "zh-CN";

const wanted = [recall("language") ?? "", ...navigator.languages].find((tag) => /^(en|zh)\b/i.test(tag));

export const language: Language = wanted?.toLowerCase().startsWith("zh") ? "zh-CN" : "en";

export function switchLanguage(to: Language) {
  remember("language", to);
  location.reload();
}

/** Gives the texts of the user's language. A text with values in it is a function. Both sets need the same keys. */
export function defineTexts<T extends object>(english: T, chinese: NoInfer<T>): T {
  return language === "zh-CN" ? chinese : english;
}
