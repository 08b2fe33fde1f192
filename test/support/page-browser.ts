import { resolve } from "node:path";
import {
  type Browser,
  type BrowserContextOptions,
  chromium,
  type Locator,
  type Page,
  type Request,
} from "playwright-core";
import { readPageFiles } from "../../cli/ui/page-files.ts";
import { UiServer } from "../../cli/ui/server.ts";
import { browserPath, browserUnavailable } from "./browser-path.ts";
import { eventually } from "./eventually.ts";
import { PageCluster, type PageClusterOptions } from "./page-cluster.ts";

const PAGE = resolve(import.meta.dirname, "../../dist/ui");
const TOKEN = "t".repeat(43);
/** Long, for slow machines. */
const TIMEOUT_MS = 300_000;
/** The usual pause between two requests of the page. */
const POLL_MS = 5_000;

/** Returns why this machine cannot open the page, or false if it can. */
export function browserBlocker(): string | false {
  return process.env["CI"] !== "true" && (browserUnavailable() ?? false);
}

/** The built page in a real browser, with a simulated cluster. */
export class PageBrowser {
  readonly cluster: PageCluster;
  readonly page: Page;
  /** The URLs of all requests of the page. */
  readonly urls: string[] = [];
  /** The browser's warnings and errors, also refusals by the content security policy. */
  readonly complaints: string[] = [];
  /** The GETs that have no answer yet. */
  readonly #reads = new Set<Request>();
  readonly #close: () => Promise<void>;

  private constructor(cluster: PageCluster, page: Page, close: () => Promise<void>) {
    this.cluster = cluster;
    this.page = page;
    this.#close = close;
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("request", request => {
      this.urls.push(request.url());
      if (request.method() === "GET") this.#reads.add(request);
    });
    page.on("requestfinished", request => this.#reads.delete(request));
    page.on("requestfailed", request => this.#reads.delete(request));
    // A reload may drop requests without an event.
    page.on("domcontentloaded", () => this.#reads.clear());
    page.on("websocket", socket => this.urls.push(socket.url()));
    page.on("console", message => this.complaints.push(message.text()));
    page.on("pageerror", error => this.complaints.push(error.message));
  }

  static async open(
    options: PageClusterOptions & { readonly mayWrite?: boolean },
    context: BrowserContextOptions = {},
  ): Promise<PageBrowser> {
    const cluster = await PageCluster.start(options);
    const client = await cluster.clientOf(options);
    const files = await readPageFiles(PAGE);
    const mayWrite = options.mayWrite === true;
    const server = new UiServer({ port: 0, token: TOKEN, files, mayWrite, user: "ann" }, client);
    const port = await server.listen();
    const browser = await launchBrowser();
    const page = await browser.newPage(context);
    const opened = new PageBrowser(cluster, page, async () => {
      await browser.close();
      server.close();
      client.close();
      await cluster.close();
    });
    await page.goto(`http://127.0.0.1:${port}/#${TOKEN}`);
    await page.waitForSelector(".map");
    return opened;
  }

  /** Opens another page of the application, such as `#/services/ID`. */
  async go(route: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(route)}`);
  }

  /** Loads the page again with a clock that `page.clock.fastForward` advances, so that no test waits. */
  async takeClock(): Promise<void> {
    await this.page.clock.install();
    await this.page.reload();
    await this.page.waitForSelector("main > *");
  }

  /** Advances the page's clock from one of its requests to the next, until the element appears or goes. */
  async until(element: Locator, state: "visible" | "hidden" = "visible"): Promise<void> {
    const isReached = async (): Promise<boolean> =>
      (await element.count()) > 0 === (state === "visible");
    await eventually(
      async () => {
        if (await isReached()) return true;
        // On a slow machine, the page would give up each read before its answer.
        if (this.#reads.size === 0) await this.page.clock.fastForward(POLL_MS);
        return false;
      },
      { what: `${element} is ${state}`, everyMs: 100 },
    );
  }

  /** Presses the button of a change, and returns the lines of its plan. */
  async plan(label: string): Promise<readonly string[]> {
    await this.page
      .getByRole("button", { name: `${label}…`, exact: true })
      .first()
      .click();
    return this.planned();
  }

  async planned(): Promise<readonly string[]> {
    await this.page.locator(".change :is(button.main, p.bad)").waitFor();
    return this.page.locator(".change [role=status] :is(li, p)").allTextContents();
  }

  /** Confirms the open plan. Throws the page's words if the change is not made. */
  async confirm(): Promise<void> {
    const pane = this.page.locator(".change");
    await pane.locator("button.main").click();
    const refusal = pane.locator("p.bad, strong");
    await refusal.or(this.page.locator("main:not(:has(.change))")).waitFor();
    if ((await refusal.count()) > 0) throw new Error(await refusal.innerText());
  }

  close(): Promise<void> {
    return this.#close();
  }
}

export function launchBrowser(names = "EXCLUDE 127.0.0.1"): Promise<Browser> {
  const executablePath = browserPath();
  return chromium.launch({
    ...(executablePath !== undefined && { executablePath }),
    // The browser resolves no other host names.
    args: [`--host-resolver-rules=${names}, MAP * ~NOTFOUND`],
    timeout: TIMEOUT_MS,
  });
}
