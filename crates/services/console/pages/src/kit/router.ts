// Addresses below /ui/. The address holds the page and all its filters. Plain `<a href>` links work without a reload.

import { encodePath, type Query, withQuery } from "./http";
import { chosenCluster } from "./session";
import { Store, useStore } from "./store";

const address = new Store(new URL(location.href));

/** `` ui`/topics/${name}` `` is the address of a page of the current cluster. `withQuery` adds filters to it. */
export function ui(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return pageAddress(encodePath(parts, ...values));
}

/** The address of a path that is already encoded. */
export function pageAddress(path: string): string {
  return withQuery(`/ui${path}`, { cluster: chosenCluster });
}

export function navigate(to: string, { replace = false } = {}) {
  const isOtherPage = new URL(to, location.href).pathname !== location.pathname;
  if (replace) history.replaceState(null, "", to);
  else history.pushState(null, "", to);
  address.set(new URL(location.href));
  if (isOtherPage) scrollTo(0, 0);
}

export function useAddress(): URL {
  return useStore(address);
}

/** Changes several filters at once. An empty value removes its filter. */
export function setQuery(query: Query) {
  navigate(withQuery(location.href, query), { replace: true });
}

/** Like `useState`, for a filter in the address. Changing it returns a list to its first page. */
export function useQuery(key: string, fallback = ""): [string, (value: string) => void] {
  const value = useAddress().searchParams.get(key) ?? fallback;
  return [value, (next) => setQuery({ page: null, [key]: next === fallback ? null : next })];
}

/** Matches a path with a pattern such as `/topics/:topic/:tab?`, and gives the decoded parameters. */
export function match(pattern: string, pathname: string): Record<string, string> | undefined {
  const expected = pattern.split("/").filter(Boolean);
  const segments = pathname.split("/").filter(Boolean).slice(1);
  if (segments.length > expected.length) return undefined;
  const params: Record<string, string> = {};
  for (const [index, part] of expected.entries()) {
    const segment = segments[index];
    if (segment === undefined) return part.endsWith("?") ? params : undefined;
    if (part.startsWith(":")) params[part.replace(/[:?]/g, "")] = decode(segment);
    else if (part !== segment) return undefined;
  }
  return params;
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

addEventListener("popstate", () => address.set(new URL(location.href)));

addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const isModified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  if (!link || isModified || event.defaultPrevented || link.matches("[target], [download]")) return;
  // A link in a drawing has no parsed address.
  const url = new URL(link.getAttribute("href") ?? "", location.href);
  if (url.origin !== location.origin || !url.pathname.startsWith("/ui/")) return;
  event.preventDefault();
  navigate(url.href);
});
