// One person at a browser. Elements are found by role and text, as a person finds them.
// A visitor collects each browser error, policy violation, failed request and request to another server.

import assert from "node:assert/strict";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { TIMEOUT_MS } from "./processes.js";

const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 390, height: 800 };

export class Visitor {
  problems = [];
  #expectedStatuses = new Set();

  /** `screenshots` is a folder, and `assets` replace the files that the binary embeds. Both may be missing. */
  static async open(browser, { url, locale = "en-US", timezoneId, screenshots, assets }) {
    const context = await browser.newContext({
      baseURL: url,
      locale,
      timezoneId,
      viewport: WIDE,
      reducedMotion: "reduce",
    });
    context.setDefaultTimeout(TIMEOUT_MS);
    await context.addInitScript(() => {
      addEventListener("securitypolicyviolation", (event) => console.error(`violation of ${event.violatedDirective}`));
      window.toasts = new Set();
      const keepToasts = () => window.toasts.add(document.querySelector(".toasts")?.textContent ?? "");
      new MutationObserver(keepToasts).observe(document, { childList: true, subtree: true });
    });
    for (const [name, contentType] of assets
      ? [
          ["app.js", "text/javascript"],
          ["app.css", "text/css"],
        ]
      : []) {
      await context.route(`**/ui/assets/${name}`, (route) => route.fulfill({ contentType, body: assets.get(name) }));
    }
    return new Visitor(await context.newPage(), url, screenshots);
  }

  constructor(page, url, screenshots) {
    this.page = page;
    this.screenshots = screenshots;
    this.main = page.getByRole("main");
    this.dialog = page.getByRole("dialog");
    page.on("pageerror", (error) => this.problems.push(error.stack));
    page.on("dialog", (dialog) => {
      this.problems.push(`a script opened a dialog: ${dialog.message()}`);
      dialog.dismiss();
    });
    page.on("console", (message) => {
      // The listener for responses judges failed requests.
      const isStatus = message.text().includes("the server responded with a status");
      if (["error", "warning"].includes(message.type()) && !isStatus) this.problems.push(message.text());
    });
    page.on("request", (request) => {
      if (new URL(request.url()).origin !== url) this.problems.push(`a request went to ${request.url()}`);
    });
    page.on("response", (response) => {
      const status = response.status();
      if (status < 400 || this.#expectedStatuses.has(status)) return;
      const problem = `${status} from ${response.request().method()} ${response.url()}`;
      const at = this.problems.push(problem) - 1;
      response.text().then(
        (body) => this.problems.splice(at, 1, `${problem}: ${body}`),
        () => {},
      );
    });
  }

  /** From now on, these statuses are no problem. */
  expectStatus(...statuses) {
    for (const status of statuses) this.#expectedStatuses.add(status);
  }

  go(path) {
    return this.page.goto(`/ui${path}`);
  }

  /** Waits until the page that `action` leads to has loaded. Until then, the old page would take the next step. */
  async reloading(action) {
    await Promise.all([this.page.waitForEvent("load"), action()]);
  }

  /** Waits until a text is visible. A string matches a part of a text. */
  see(text, within = this.page) {
    return within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Waits until a toast has had this text. It may be gone again before a busy machine looks for it. */
  seeToast(text) {
    return this.page.waitForFunction((text) => [...window.toasts].some((shown) => shown.includes(text)), text);
  }

  /** Waits until a text is not visible. */
  miss(text, within = this.page) {
    return within.getByText(text).filter({ visible: true }).first().waitFor({ state: "detached" });
  }

  /** The open dialog, or else the page. */
  async #front() {
    return (await this.dialog.count()) > 0 ? this.dialog : this.page;
  }

  async press(name, within) {
    await (within ?? (await this.#front())).getByRole("button", { name, exact: true }).first().click();
  }

  follow(name, within = this.main) {
    return within.getByRole("link", { name, exact: true }).first().click();
  }

  /** Opens a page through the sidebar. */
  async open(name) {
    await this.follow(name, this.page.getByRole("complementary"));
    await this.page.getByRole("heading", { level: 1, name }).waitFor();
  }

  /** Opens each page of the sidebar, waits until it has loaded, and calls `check`. */
  async visitEveryPage(check) {
    const links = this.page.getByRole("complementary").getByRole("navigation").getByRole("link");
    await links.first().waitFor();
    for (const name of await links.allInnerTexts()) {
      await this.open(name);
      await this.#loaded();
      await check?.();
    }
  }

  #loaded() {
    return this.page.locator(".spinner").first().waitFor({ state: "detached" });
  }

  tab(name) {
    return this.follow(name, this.main.getByRole("navigation"));
  }

  async fill(label, value) {
    await (await this.#front()).getByLabel(label, { exact: true }).fill(value);
  }

  async choose(name, label) {
    await (await this.#front()).getByRole("combobox", { name }).first().selectOption({ label });
  }

  /** Presses a dialog's button, and waits until the dialog has closed. */
  async submit(name) {
    await this.press(name, this.dialog);
    await this.dialog.waitFor({ state: "detached" });
  }

  /** Types the name that a dialog asks for, and confirms. */
  async confirm(name, button) {
    assert.ok(await this.dialog.getByRole("button", { name: button }).isDisabled(), "the name is needed");
    await this.dialog.getByRole("textbox").fill(name);
    await this.submit(button);
  }

  /** The first row of a table that has all these texts as whole cells. */
  row(...cells) {
    const cell = (name) => this.page.getByRole("cell", { name, exact: true });
    return cells.reduce((rows, name) => rows.filter({ has: cell(name) }), this.page.getByRole("row")).first();
  }

  /** Waits until the figure with this label has this value. */
  figure(label, value) {
    const has = (text) => ({ has: this.page.getByText(text, { exact: true }) });
    return this.main.locator(".stat").filter(has(label)).filter(has(value)).waitFor();
  }

  /** The content of the file that `action` makes the browser save. */
  async download(action) {
    const [file] = await Promise.all([this.page.waitForEvent("download"), action()]);
    return text(await file.createReadStream());
  }

  /** The browser lays the page out some time after it has got the new size. */
  async #resize(size) {
    await this.page.setViewportSize(size);
    await this.page.waitForFunction((width) => innerWidth === width, size.width);
  }

  /** Checks that a text can be read without scrolling sideways, on a desktop and on a phone. */
  async seeWhole(text, within = this.main) {
    for (const size of [NARROW, WIDE]) {
      await this.#resize(size);
      const box = await within.getByText(text).filter({ visible: true }).first().boundingBox();
      assert.ok(box.x + box.width <= size.width, `${text} is cut off at ${size.width} pixels`);
    }
  }

  /** Checks that the page fits a phone. With `--screenshots` it saves the page light, dark and narrow. */
  async look(name) {
    const { page } = this;
    await this.#loaded();
    const save = (look) =>
      this.screenshots && page.screenshot({ path: join(this.screenshots, `${name}-${look}.png`), caret: "initial" });
    await save("light");
    await page.emulateMedia({ colorScheme: "dark" });
    await save("dark");
    await page.emulateMedia({ colorScheme: "light" });
    const zoneWidth = () => page.evaluate(() => document.querySelector(".zone select")?.clientWidth);
    const wholeZone = await zoneWidth();
    await this.#resize(NARROW);
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    if ((await zoneWidth()) < wholeZone) this.problems.push(`the time zone of ${name} is cut off on a phone`);
    await save("narrow");
    await this.#resize(WIDE);
    if (width > NARROW.width) this.problems.push(`${name} is ${width} pixels wide on a phone`);
  }
}
