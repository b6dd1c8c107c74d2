/**
 * No timer keeps the process alive by accident. A timer of background work is unreferenced. Every other one
 * is listed here, so a new one, a lost `unref()` and a lost cancellation all fail.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse, sources } from '../support/sources.ts'
import { holdingTimersIn } from '../support/timer-sites.ts'

/** These run in virtual time or in a browser. */
const WITHOUT_PROCESS = /^src\/(simulator|dashboard\/(page|view))\//

/** Timers that end with the work that they limit. Each number counts the places that cancel one timer. */
const CANCELLED: Record<string, number[]> = {
  'src/agent/process/main.ts': [1],
  'src/agent/process/mdns.ts': [2],
  'src/agent/process/metric-reports.ts': [2, 1],
  'src/agent/process/rpc-server.ts': [1],
  'src/agent/process/run-script.ts': [1],
  'src/agent/process/syslog.ts': [1],
  'src/agent/service/endpoint.ts': [1, 1],
  'src/agent/service/index.ts': [1],
  'src/cli/connect.ts': [1, 2],
  'src/cli/process.ts': [1],
  'src/client/hold.ts': [1],
  'src/cluster/events/event-calls.ts': [1],
  'src/cluster/events/open-queries.ts': [1],
  'src/cluster/joins.ts': [1],
  'src/cluster/keys.ts': [1],
  'src/cluster/lifecycle/drain.ts': [1, 1, 1, 1],
  'src/cluster/lifecycle/lifecycle.ts': [1, 1],
  'src/cluster/lifecycle/pending-work.ts': [1],
  'src/cluster/log.ts': [1],
  'src/cluster/messaging/owner-requests.ts': [1],
  'src/cluster/seed-functions.ts': [1, 1],
  'src/links/links.ts': [2],
  'src/links/receiving/inbox.ts': [2],
  'src/links/receiving/subscriptions.ts': [1],
  'src/links/receiving/turn-budget.ts': [1],
  'src/objects/caller/repeat-places.ts': [1],
  'src/objects/holder/health.ts': [1],
  'src/presence/peers.ts': [1],
  'src/socket-io/endpoint.ts': [1, 1, 1],
  'src/stores/consul/lock-poll.ts': [1],
  'src/stores/consul/registration.ts': [1],
  'src/stores/etcd/meeting.ts': [1, 1],
  'src/stores/lead/clock.ts': [1, 1],
  'src/stores/lead/http-client.ts': [1],
  'src/stores/lead/lead.ts': [1, 1, 1, 1],
  'src/stores/lead/request-slots.ts': [1],
  'src/stores/lead/term.ts': [1, 1, 1, 1],
  'src/stores/postgres/batches.ts': [2],
  'src/stores/postgres/database.ts': [1],
  'src/stores/postgres/pool-connections.ts': [1],
  'src/stores/postgres/postgres-lock.ts': [1],
  'src/system/closing-servers.ts': [1, 1, 1],
  'src/system/graceful-stop.ts': [1],
  'workers/main-thread/discovery.ts': [1],
  'workers/main-thread/handler-pool.ts': [1],
  'workers/main-thread/main-thread.ts': [1, 1],
  'workers/network/transport-guard.ts': [1],
  'workers/runtime/actor-loop.ts': [2],
  'workers/share/greeting.ts': [2],
  'workers/share/host.ts': [2, 2, 1],
  'workers/share/lifeline.ts': [1],
  'workers/share/search.ts': [1],
}

/** A file is named once for each of its other timers. Each key is a reason. */
const UNCANCELLED: Record<string, string[]> = {
  'It is a pause of `Lifecycle.sleep()`, which a shutdown ends': [
    'src/cluster/core.ts',
    'src/cluster/messaging/object-hooks.ts',
    'src/objects/caller/caller.ts',
    'src/objects/directory/kind-channel.ts',
    'src/objects/directory/view-watch.ts',
    'src/objects/holder/holder.ts',
    'src/objects/holder/watch-updates.ts',
    'src/objects/storage/batches.ts',
  ],
  'The function that cancels it is handed on': [
    'src/links/links.ts',
    'src/objects/holder/departure.ts',
    'src/objects/holder/departure.ts',
    'src/objects/holder/departure.ts',
    'src/stores/lead/store-log.ts',
  ],
  'It is a short pause in work that its caller awaits': [
    'src/cli/commands/members.ts',
    'src/links/ending.ts',
    'src/socket-io/servers.ts',
    'src/system/graceful-stop.ts',
    'workers/main-thread/continuation.ts',
    'workers/runtime/disk-files.ts',
    'workers/share/rendezvous.ts',
    'workers/share/search.ts',
  ],
  'It ends a socket or a thread, and is still needed if the wait for that fails': [
    'workers/main-thread/worker-thread.ts',
    'workers/share/frames.ts',
  ],
  'It delays a write for a moment': [
    'src/links/sending/broadcast-batcher.ts',
    'src/presence/owner.ts',
    'workers/network/memory-network.ts',
  ],
}

const timers = sources('src', 'workers')
  .filter(({ path }) => !WITHOUT_PROCESS.test(path))
  .flatMap((source) => holdingTimersIn(source).map((timer) => ({ ...timer, path: source.path })))

test('each timer that keeps the process alive is cancelled where it was', () => {
  const found: Record<string, number[]> = {}
  for (const { path, cancellations } of timers)
    if (cancellations > 0) found[path] = [...(found[path] ?? []), cancellations]
  assert.deepEqual(found, CANCELLED)
})

test('each such timer that nothing cancels has its reason', () => {
  const found = timers.filter(({ cancellations }) => cancellations === 0).map(({ path }) => path)
  assert.deepEqual(found.sort(), Object.values(UNCANCELLED).flat().sort())
})

for (const [code, expected] of [
  ['setTimeout(run, 1)', [0]],
  ['setInterval(run, 1).unref()', []],
  ['const timer = setTimeout(run, 1); timer.unref()', []],
  ['const timer = setTimeout(run, 1); clearTimeout(timer)', [1]],
  ['{ const timer = setTimeout(run, 1) } { const timer = other(); timer.unref() }', [0]],
  ['{ const timer = setTimeout(run, 1); await work(); clearTimeout(timer) }', [0]],
  ['{ const timer = setTimeout(run, 1); try { await work() } finally { clearTimeout(timer) } }', [1]],
  ['await sleep(1)', [0]],
  ['await sleep(1, { signal })', [1]],
  ['await sleep(1, { ref: false })', []],
  ['const cancel = clock.timer(1, run); cancel()', [1]],
  ['clock.idleTimer(1, run)', []],
] as const)
  test(`finds the timers that keep the process alive in: ${code}`, () => {
    const found = holdingTimersIn(parse('offender.ts', code))
    assert.deepEqual(
      found.map(({ cancellations }) => cancellations),
      expected,
    )
  })
