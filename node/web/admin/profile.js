// The forms for title, profile and picture.

import { byId, field, make, onSubmit, report, request } from "../channel/dom.js";

const LONGEST_SIDE = 1280;
/** Messengers show no preview of a larger picture. */
const PICTURE_BYTES = 300_000;

/**
 * What stands out from a picture's colours. JPEG has no transparency.
 * @param {ImageBitmap} image
 */
function background(image) {
  const pen = make("canvas", { width: 32, height: 32 }).getContext("2d");
  pen?.drawImage(image, 0, 0, 32, 32);
  const pixels = pen?.getImageData(0, 0, 32, 32).data ?? [];
  let lightness = 0;
  for (let at = 0; at < pixels.length; at += 4) {
    lightness += pixels[at + 3] * (pixels[at] + pixels[at + 1] + pixels[at + 2] - 3 * 128);
  }
  return lightness > 0 ? "#0b0e13" : "#fff";
}

/**
 * A picture as a small JPEG. That also drops what a camera has noted, such as its position.
 * @param {File} file
 */
async function shrink(file) {
  const image = await createImageBitmap(file).catch(() => null);
  for (let side = LONGEST_SIDE; image; side *= 0.8) {
    const scale = Math.min(1, side / Math.max(image.width, image.height));
    const canvas = make("canvas", { width: Math.ceil(image.width * scale), height: Math.ceil(image.height * scale) });
    const pen = canvas.getContext("2d");
    if (!pen) break;
    pen.fillStyle = background(image);
    pen.fillRect(0, 0, canvas.width, canvas.height);
    pen.drawImage(image, 0, 0, canvas.width, canvas.height);
    /** @type {Blob | null} */
    const blob = await new Promise((resolve) => canvas.toBlob(resolve, "image/jpeg", 0.8));
    if (!blob) break;
    if (blob.size <= PICTURE_BYTES) return blob;
  }
  throw new Error("This browser cannot read that file as a picture; choose a JPEG or PNG.");
}

/** @param {import("./admin.js").Change} change */
export function mountProfile(change) {
  const save = (/** @type {object} */ wanted) => change(wanted).then(() => "Saved.");
  onSubmit("title-form", () => save({ title: field("title").value }));
  onSubmit("profile-form", async () => {
    const [name, description, links, planned] = ["name", "description", "addresses", "planned"].map(
      (id) => field(id).value,
    );
    const next_show_unix_ms = planned ? Math.max(new Date(planned).getTime(), 0) : null;
    const saved = await save({ profile: { name, description, links: links.split("\n"), next_show_unix_ms } });
    return (next_show_unix_ms ?? Infinity) < Date.now() ? "Saved, but the next show's time is in the past." : saved;
  });
  byId("file").onchange = async () => {
    const file = field("file").files?.[0];
    if (file) await report(byId("picture-says"), () => shrink(file).then(save));
    field("file").value = "";
  };
  byId("no-picture").onclick = () => report(byId("picture-says"), async () => void (await change(new Blob())));
}

/** @param {number} unixMs */
const localTime = (unixMs) =>
  new Date(unixMs - new Date(unixMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/**
 * @param {import("./admin.js").Overview} overview
 * @param {HeadersInit} headers With the key, without which a private channel shows no picture.
 */
export function showProfile({ title, profile: { name, description, links, next_show_unix_ms }, picture }, headers) {
  const values = {
    title,
    name,
    description,
    addresses: links.join("\n"),
    planned: next_show_unix_ms ? localTime(next_show_unix_ms) : "",
  };
  for (const [id, value] of Object.entries(values)) {
    // What is being typed stays, unless the node's value changes.
    if (field(id).dataset.stored !== value && field(id).value !== value) {
      field(id).value = value;
      // "Saved." was about another value, unless a save is on its way.
      if (!field(id).form?.ariaBusy) field(id).form?.querySelector("output")?.replaceChildren();
    }
    field(id).dataset.stored = value;
  }
  for (const id of ["picture", "no-picture"]) byId(id).hidden = !picture;
  const image = /** @type {HTMLImageElement} */ (byId("picture"));
  if (!picture || image.dataset.address === picture) return;
  image.dataset.address = picture;
  report(byId("picture-says"), async () => {
    const blob = await (await request(picture, { headers })).blob();
    URL.revokeObjectURL(image.src);
    image.src = URL.createObjectURL(blob);
  });
}
