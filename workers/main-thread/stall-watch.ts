/**
 * `host-stall` and `host-recovered` for the processes of a share. The detector can only watch the
 * process that it runs in, so each process watches its own event loop with a timer instead.
 */
import type { ActorEvents, Actors } from '../../src/cluster/environment.ts'
import { heartbeatInterval, MainThreadWatchdog } from '../../src/detector/main-thread-watchdog.ts'
import { clearInterval, performance, setInterval } from '../../src/system/timers.ts'

/** Starts the actors with `start`, and reports stalls of `after` ms until their shutdown. */
export async function watchingStalls(
  { after }: { after: number },
  events: ActorEvents,
  start: (events: ActorEvents) => Promise<Actors>,
): Promise<Actors> {
  if (after === 0) return start(events)
  const actors = await start({
    ...events,
    receive: (mail) => {
      if (mail.type !== 'main-thread') events.receive(mail)
    },
  })
  const watchdog = new MainThreadWatchdog({ after }, 'inside')
  let beats = 0
  watchdog.begin(performance.now(), beats)
  const timer = setInterval(() => {
    const now = performance.now()
    beats += 1
    const state = watchdog.sample(now, beats)
    if (state === undefined) return
    const stalledFor = Math.round(watchdog.stalledFor(now))
    if (state === 'recovered') watchdog.reset()
    events.receive({ type: 'main-thread', state, stalledFor })
  }, heartbeatInterval(after) / 2).unref()
  return {
    ask: (command) => actors.ask(command),
    processTags: () => actors.processTags?.(),
    credit: (mail) => actors.credit(mail),
    relay: (mail) => actors.relay(mail),
    shutdown: (isRestart) => {
      clearInterval(timer)
      return actors.shutdown(isRestart)
    },
  }
}
