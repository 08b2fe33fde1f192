import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { BrowserContext, Page } from "playwright-core";
import { MB, MS_PER_S } from "../../../src/base/units.ts";
import type { LabHost } from "../../lab/lab.ts";
import { eventually } from "../../support/eventually.ts";
import { launchBrowser } from "../../support/page-browser.ts";
import type { Cost, Scene } from "./scene.ts";
import type { Visit } from "./subject.ts";

const PAGE_LIMIT_MS = 60_000;

/** Playwright's own waits soon look only twice a second, which would count as the page's time. */
function until(what: string, probe: () => Promise<boolean>): Promise<unknown> {
  return eventually(probe, { what, everyMs: 30, timeoutMs: PAGE_LIMIT_MS });
}

export function untilShown(page: Page, selector: string): Promise<unknown> {
  return until(selector, () => page.locator(selector).first().isVisible());
}

export function untilCount(page: Page, selector: string, count: number): Promise<unknown> {
  return until(selector, async () => (await page.locator(selector).count()) >= count);
}

/** `swarmd ui` on this machine's loopback, and a browser that has shown it before. */
export class Viewer implements AsyncDisposable {
  readonly #host: LabHost;
  readonly #started = new AsyncDisposableStack();
  #ready: Promise<{ readonly browser: BrowserContext; readonly origin: string }> | undefined;

  constructor(host: LabHost) {
    this.#host = host;
  }

  /** The time from the request for the page until the end of the visit, and the page's heap then. */
  async timed(visit: Visit, scene: Scene): Promise<Cost> {
    this.#ready ??= this.#start();
    const { browser, origin } = await this.#ready;
    await using page = await browser.newPage();
    let startMs = Number.NaN;
    const open = async (route: string) => {
      startMs = performance.now();
      await page.goto(`${origin}/${route}`, { waitUntil: "commit" });
      return page;
    };
    await visit(open, scene);
    await page.evaluate("new Promise(drawn => requestAnimationFrame(() => setTimeout(drawn)))");
    const seconds = (performance.now() - startMs) / MS_PER_S;
    const session = await browser.newCDPSession(page);
    return { seconds, memoryMb: (await session.send("Runtime.getHeapUsage")).totalSize / MB };
  }

  async #start(): Promise<{ readonly browser: BrowserContext; readonly origin: string }> {
    const args = ["-H", `unix://${this.#host.socketPath}`, "ui", "--port", "0"];
    const server = this.#started.use(spawn("swarmd", args, { env: this.#host.loginEnv() }));
    const browser = await this.#started.use(await launchBrowser()).newContext();
    browser.setDefaultTimeout(PAGE_LIMIT_MS);
    for await (const address of createInterface({ input: server.stdout })) {
      await using page = await browser.newPage();
      await page.goto(address);
      await page.waitForSelector(".map");
      return { browser, origin: new URL(address).origin };
    }
    throw new Error("swarmd ui has printed no address");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#started.disposeAsync();
  }
}
