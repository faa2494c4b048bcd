// The page that people get in place of a refusal in JSON.

import { byId, write } from "../channel/dom.js";
import { t, translate, translatePage } from "../lang/language.js";

const reason = byId("says").textContent;
// It may be that of a private channel's link.
/** @type {HTMLAnchorElement} */ (byId("home")).hash = location.hash;
await translatePage();
document.title = t(document.title);
write(byId("says"), translate(reason) || reason);
