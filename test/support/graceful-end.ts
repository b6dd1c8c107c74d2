/**
 * Ends an HTTP service gracefully, as a process manager would, while a dashboard page is open and
 * requests are under way. All requests must be answered, the process must end by itself, and the
 * other members must see a leave.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Member } from 'folkmoot'
import { eventually } from './eventually.ts'
import { assertNoneLost, Gateway } from './gateway.ts'
import { addressOf } from './local.ts'
import { startMember } from './members.ts'
import { killAtExit } from './processes/child-process.ts'

/**
 * The program of the service. It takes a name, in which `PID` stands for the number of its
 * process, and a seed.
 */
export const SERVICE = join(import.meta.dirname, 'programs', 'http-service.js')

const PER_SECOND = 50
/** Less than the deadline of a drain, which would pass if anything held the server open. */
const MAX_EXIT_MS = 15_000

export interface Service {
  /**
   * Asks the service to end, as the user or the process manager does it. `address` is where it
   * serves HTTP.
   */
  end(address: { host: string; port: string }): unknown
  /** Resolves when its process is gone, with the signal that killed it. */
  readonly ended: Promise<unknown>
  /**
   * Whether its port is closed at once, before the others know of the end. Then only requests count
   * that were accepted before.
   */
  readonly closesAtOnce?: boolean
}

/**
 * Starts a command, and kills its whole process group after the test. `output` tells why
 * a test failed.
 */
export function startGroup(t: TestContext, command: string, args: readonly string[], env = {}) {
  const child = spawn(command, args, {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
  })
  killAtExit(child)
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  t.after(() => killGroup(child))
  return { child, output: () => output }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group has ended.
  }
}

/**
 * `start` gets the address of a seed, and starts a service named `web` with some number,
 * or without.
 */
export async function assertEndsGracefully(
  t: TestContext,
  start: (seed: string) => Service | Promise<Service>,
): Promise<void> {
  const gateway = await startMember(t, { nodeName: 'gateway' })
  const seen: string[] = []
  for (const type of ['member-leave', 'member-failed'] as const)
    gateway.on(type, ({ members }) => seen.push(...members.map(({ name }) => `${type} ${name}`)))
  const seed = addressOf(gateway)
  const other = startGroup(t, process.execPath, [SERVICE, 'other', seed])
  const service = await start(seed)
  const isOurs = ({ name, status }: Member) => name.startsWith('web') && status === 'alive'
  const [{ name, tags }] = await gateway.waitFor(isOurs, 1)
  await gateway.waitFor({ name: 'other', ready: true }, 1)
  const requests = new Gateway(gateway, PER_SECOND)
  // After a failure they would keep this process alive.
  t.after(() => requests.stop())
  await eventually('both have answered', () => requests.answers.size === 2)

  const address = { host: '127.0.0.1', port: tags.http }
  const page = get({ ...address, path: '/cluster/v1/events', agent: false })
  const [stream] = await once(page, 'response')
  stream.resume()
  // A load balancer that knows nothing of the cluster, and keeps its connection busy.
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.after(() => agent.destroy())
  const ask = () => {
    get({ ...address, agent }, (response) => response.resume().on('end', ask)).on('error', () => undefined)
  }
  ask()
  const [slow] = await once(get({ ...address, path: '/slow', agent: false }), 'response')
  const whole = text(slow)

  await service.end(address)
  // A process manager may need long for its own start.
  const hasBegun = (member: Member) =>
    member.name === name && (member.tags.draining === 'true' || member.status !== 'alive')
  await gateway.waitFor(hasBegun, 1)
  const endedAt = performance.now()
  assert.equal(await whole, 'done')
  const tooLong = sleep(MAX_EXIT_MS, 'still running', { ref: false })
  assert.equal(await Promise.race([service.ended, tooLong]), null, 'it ends by itself')
  const took = performance.now() - endedAt
  await eventually('the others see its end', () => seen.length > 0, { within: 60_000 })
  await requests.stop()
  agent.destroy()
  t.diagnostic(`ended after ${(took / 1_000).toFixed(1)} s, ${requests.answered} requests answered`)
  assert.deepEqual(seen, [`member-leave ${name}`])
  if (!service.closesAtOnce) assertNoneLost(requests, 1, 2)
  other.child.kill('SIGTERM')
}
