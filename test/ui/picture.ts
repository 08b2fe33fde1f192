import { exitWithout } from "../lab/needs.ts";
import { browserUnavailable } from "../support/browser-path.ts";
import { PageBrowser } from "../support/page-browser.ts";

/** Takes the picture of `swarmd ui` for the README: `npm run picture`. Needs the built page. */
const FILE = "docs/ui.png";
const SIZE = { width: 1_400, height: 830 };

exitWithout("picture", [browserUnavailable]);
const browser = await PageBrowser.open(
  { hosts: 5, tasks: 15, hasTrouble: true },
  { viewport: SIZE },
);
await browser.page.waitForSelector(".u-over");
await browser.page.screenshot({ path: FILE });
await browser.close();
process.stdout.write(`${FILE}\n`);
