/** A rolling restart of HTTP services under load, each in its own process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { assertNoneLost, Gateway } from '../../../support/gateway.ts'
import { addressOf } from '../../../support/local.ts'
import { killAtExit } from '../../../support/processes/child-process.ts'

const SERVICES = 6
const PER_SECOND = 200

async function start(t: TestContext, name: string, seed: string): Promise<ChildProcess> {
  const script = join(import.meta.dirname, '..', '..', '..', 'support', 'programs', 'http-service.js')
  const child = spawn(process.execPath, [script, name, seed], { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(child)
  t.after(() => child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  return child
}

test('loses no request while six services restart one after the other', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'gateway', bind: '127.0.0.1:0' })
  t.after(() => cluster.shutdown())
  const seed = addressOf(cluster)
  const names = Array.from({ length: SERVICES }, (_, i) => `web-${i}`)
  const services = await Promise.all(names.map((name) => start(t, name, seed)))
  await cluster.waitFor({ ready: true, tags: { role: 'web' } }, SERVICES)
  const gateway = new Gateway(cluster, PER_SECOND)
  t.after(() => gateway.stop())
  await eventually('all have answered', () => gateway.answers.size === SERVICES)
  const startedAt = performance.now()
  for (const [i, name] of names.entries()) {
    const ended = once(services[i], 'exit')
    services[i].kill('SIGTERM')
    await ended
    services[i] = await start(t, name, seed)
    await cluster.waitFor({ ready: true, name }, 1)
  }
  const seconds = (performance.now() - startedAt) / 1_000
  await gateway.stop()
  t.diagnostic(`${gateway.answered} requests in ${Math.round(seconds)} s`)
  assertNoneLost(gateway, PER_SECOND * seconds * 0.9, SERVICES)
})
