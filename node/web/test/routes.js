/**
 * Resolves imports as a node serves them: the files of `player` are at the root.
 * @type {import("node:module").ResolveHook}
 */
export const resolve = (specifier, context, next) =>
  next(specifier.replace("../player-", "../player/player-"), context);
