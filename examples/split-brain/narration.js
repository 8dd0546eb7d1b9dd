// Prints the events of the example, each with its time and its subject.

/** @type {number | undefined} */
let startedAt

/**
 * @param {string} subject
 * @param {string} event
 */
export function narrate(subject, event) {
  startedAt ??= performance.now()
  const seconds = (performance.now() - startedAt) / 1000
  console.log(`${seconds.toFixed(1).padStart(4)} s  ${subject.padEnd(11)}  ${event}`)
}

/** @param {string} text */
export function heading(text) {
  console.log(`\n--- ${text}`)
}
