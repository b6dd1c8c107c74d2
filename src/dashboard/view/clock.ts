/** The time as a signal, which changes once a second. */
import { signal } from '@preact/signals'

/** The time of this device. */
export const clock = signal(Date.now())

function tick(): void {
  clock.value = Date.now()
}

setInterval(tick, 1_000)
// A phone stops the timers of a hidden page.
document.addEventListener('visibilitychange', tick)
