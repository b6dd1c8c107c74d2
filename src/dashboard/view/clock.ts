/** The time as a signal, which changes once a second. */
import { computed, signal } from '@preact/signals'

/** The time of this device. */
export const clock = signal(Date.now())
/** How far the clock of the serving member is ahead. */
export const clockOffset = signal(0)
/** The time of the serving member. */
export const now = computed(() => clock.value + clockOffset.value)

export const isVisible = signal(!document.hidden)

export function tick(): void {
  clock.value = Date.now()
}

setInterval(tick, 1_000)
document.addEventListener('visibilitychange', () => {
  // A phone stops the timers of a hidden page.
  tick()
  isVisible.value = !document.hidden
})
