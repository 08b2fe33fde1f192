import { existsSync } from "node:fs";

/** The programs of Debian's packages `chromium-headless-shell` and `chromium`. */
const BROWSERS = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium"];

export function browserPath(): string | undefined {
  return BROWSERS.find(path => existsSync(path));
}

export function browserUnavailable(): string | null {
  return browserPath() === undefined
    ? "there is no Chromium here (Debian package chromium-headless-shell)"
    : null;
}
