const GROUP_CHARS = 4;

function isDigit(char: string | undefined): boolean {
  return char !== undefined && /^[A-Za-z0-9+/]$/.test(char);
}

/**
 * Checks standard base64 with padding (RFC 4648 section 4). Returns null, or the offset of the
 * fault as Go's decoder reports it. Skips line breaks, as Go does.
 */
export function base64Problem(text: string): number | null {
  if (text.length % GROUP_CHARS === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text)) return null;
  let inGroup = 0;
  for (let i = 0; i < text.length; i++) {
    const char = text[i];
    if (isBreak(char)) continue;
    if (isDigit(char)) inGroup = (inGroup + 1) % GROUP_CHARS;
    else if (char === "=" && inGroup >= 2) return paddingProblem(text, i, inGroup);
    else return i;
  }
  return inGroup === 0 ? null : text.length - inGroup;
}

function isBreak(char: string | undefined): boolean {
  return char === "\n" || char === "\r";
}

function skipBreaks(text: string, from: number): number {
  let at = from;
  while (at < text.length && isBreak(text[at])) at += 1;
  return at;
}

/**
 * Checks the text from the first "=" on, which is at `at`. `digits` is the number of digits before
 * it in its group.
 */
function paddingProblem(text: string, at: number, digits: number): number | null {
  let next = at + 1;
  if (digits === 2) {
    next = skipBreaks(text, next);
    if (next === text.length) return text.length;
    if (text[next] !== "=") return next - 1;
    next += 1;
  }
  next = skipBreaks(text, next);
  return next < text.length ? next : null;
}

/** The number of bytes in valid base64 without line breaks. */
export function base64ByteLength(text: string): number {
  const padding = text.slice(-2).match(/=+$/)?.[0].length ?? 0;
  return Math.floor((text.length * 3) / GROUP_CHARS) - padding;
}

/** Decodes valid base64. */
export function base64Bytes(text: string): Uint8Array {
  return Uint8Array.from(atob(text), char => char.charCodeAt(0));
}
