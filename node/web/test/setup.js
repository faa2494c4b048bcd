// Gives the scripts what they expect of a page.

import { registerHooks } from "node:module";

// A node serves the files of `player` at the root.
registerHooks({
  resolve: (specifier, context, next) => next(specifier.replace("../player-", "../player/player-"), context),
});
Object.assign(globalThis, {
  document: Object.assign(new EventTarget(), { hidden: false, baseURI: "https://tv.example/" }),
  isSecureContext: true,
  location: new URL("https://tv.example/"),
});
