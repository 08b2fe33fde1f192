import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { openStream } from "./access.ts";

/** The server limits the size of a message, so a long paste is split. */
const MAX_MESSAGE_CHARS = 16_000;

/** Opens a shell in a container. Returns a function that closes it. */
export function openTerminal(
  element: HTMLElement,
  containerId: string,
  onEnd: (reason: string) => void,
): () => void {
  const terminal = new Terminal({ cursorBlink: true, fontSize: 13, screenReaderMode: true });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  openWithNonce(terminal, element);
  const socket = openStream(`/terminal/${containerId}`);
  const encoder = new TextEncoder();
  terminal.onData(text => {
    if (socket.readyState !== WebSocket.OPEN) return;
    for (let i = 0; i < text.length; i += MAX_MESSAGE_CHARS) {
      socket.send(encoder.encode(text.slice(i, i + MAX_MESSAGE_CHARS)));
    }
  });
  const sendSize = (): void => socket.send(`${terminal.rows}x${terminal.cols}`);
  terminal.onResize(() => {
    if (socket.readyState === WebSocket.OPEN) sendSize();
  });
  const resizing = new ResizeObserver(() => fit.fit());
  socket.onopen = () => {
    fit.fit();
    sendSize();
    resizing.observe(element);
    terminal.focus();
  };
  socket.onmessage = ({ data }) => terminal.write(new Uint8Array(data as ArrayBuffer));
  socket.onclose = ({ reason }) => onEnd(reason || "The shell has exited.");
  return () => {
    resizing.disconnect();
    socket.onclose = null;
    socket.close();
    terminal.dispose();
  };
}

/**
 * Opens the terminal and gives the style elements that it creates the nonce that the content security
 * policy requires. xterm.js has no option for a nonce.
 */
function openWithNonce(terminal: Terminal, element: HTMLElement): void {
  const nonce = document.querySelector<HTMLLinkElement>("link[nonce]")?.nonce ?? "";
  const create = document.createElement;
  document.createElement = (name: string): HTMLElement => {
    const made = create.call(document, name);
    if (name === "style") made.nonce = nonce;
    return made;
  };
  try {
    terminal.open(element);
  } finally {
    // Uncovers the original method of the document's prototype.
    Reflect.deleteProperty(document, "createElement");
  }
}
