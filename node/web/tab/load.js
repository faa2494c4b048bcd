// Notices a busy processor, whose delays a node would otherwise take for a queue in its uplink.

const TICK_MS = 100;
/** A timer that is this late has waited for the processor. */
const LATE_MS = 80;
const REPORT_EVERY_MS = 1000;

/**
 * Calls `onBusy` about once a second while the page's timers are late.
 * @param {() => void} onBusy
 */
export function watchLoad(onBusy) {
  let [tickedAt, reportedAt] = [performance.now(), 0];
  setInterval(() => {
    const now = performance.now();
    // Browsers throttle the timers of hidden tabs.
    const isLate = now - tickedAt > TICK_MS + LATE_MS && !document.hidden;
    tickedAt = now;
    if (!isLate || now - reportedAt < REPORT_EVERY_MS) return;
    reportedAt = now;
    onBusy();
  }, TICK_MS);
}
