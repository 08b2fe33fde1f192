import { hash } from "node:crypto";

const BYTES = 329_000;
const WORDS = (
  "oak walnut steel linen wool ceramic glass leather small large round folding outdoor classic " +
  "chair table lamp shelf rug vase mirror bench cushion with for and kitchen garden office two " +
  "drawers handmade washable recycled natural black white green warm light"
).split(" ");

/** The HTML of a shop's list of products, with 329 kB. Each product has its own texts, ids and price. */
export function catalogPage(): string {
  let page = '<!doctype html><html lang="en"><title>All products</title><ul class="products">\n';
  for (let i = 0; page.length < BYTES; i += 1) {
    const random = hash("sha256", `${i}`, "buffer");
    const words = [...random].map(byte => WORDS[byte % WORDS.length]);
    const [name, id] = [words.slice(0, 3), random.toString("hex", 0, 6)];
    page +=
      `<li class="product-card"><a class="product-link" href="/products/${name.join("-")}">` +
      `<img class="product-image" src="/images/${id}.webp" alt="" width="320" height="240" loading="lazy">` +
      `<h2 class="product-name">${name.join(" ")}</h2></a><p class="summary">${words.slice(3, 15).join(" ")}</p>` +
      `<span class="price">${(random.readUInt16BE(30) / 100).toFixed(2)}</span>` +
      `<button class="button button-primary" type="submit" name="add" value="${i}">Add to cart</button></li>\n`;
  }
  return page.slice(0, BYTES);
}
