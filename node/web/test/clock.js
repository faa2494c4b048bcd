/**
 * Stops timers and `performance.now()` for one test. Returns a function that advances both.
 * @param {import("node:test").TestContext} context
 */
export function mockClock({ mock }) {
  mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  mock.method(performance, "now", () => Date.now());
  return (/** @type {number} */ ms) => mock.timers.tick(ms);
}
