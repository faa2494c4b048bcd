/** Takes a double click for one. Its second click would undo the first, or land on a button that has moved under the pointer. */
export function ignoreSecondClicks() {
  /** @param {MouseEvent} event */
  const ignore = (event) => {
    if (event.detail < 2 || !(/** @type {Element} */ (event.target).closest("button, input[type=checkbox]"))) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener("click", ignore, true);
}
