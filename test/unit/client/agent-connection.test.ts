/** The lasting connection of a client, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AgentConnection, type MonitoredSession } from '../../../src/client/agent-connection.ts'
import { messageOf } from '../../../src/util/error-text.ts'
import { VirtualTimers } from './virtual-timers.ts'

/** An agent that a test switches on and off. */
class Bench {
  /** `slow`: an attempt waits for `finishOpening()`. `brief`: a session ends while it is opened. */
  state: 'up' | 'down' | 'hung' | 'refusing' | 'slow' | 'brief' = 'up'
  readonly log: string[] = []
  readonly failures: string[] = []
  readonly #timers = new VirtualTimers()
  readonly pass = (ms: number) => this.#timers.pass(ms)
  end: (error: unknown) => void = () => undefined
  finishOpening: () => void = () => undefined
  finishCheck: () => void = () => undefined
  onLost: () => void = () => undefined
  readonly connection = new AgentConnection<MonitoredSession>({
    timeout: 10_000,
    now: this.#timers.now,
    schedule: this.#timers.schedule,
    random: () => 1,
    isFinal: () => this.state === 'refusing',
    open: async (ended, over) => {
      this.#note('tries')
      if (this.state === 'slow')
        await new Promise<void>((resolve, reject) => {
          this.finishOpening = resolve
          over.addEventListener('abort', () => reject(new Error('aborted')))
        })
      else if (this.state === 'brief') ended(new Error('brief'))
      else if (this.state !== 'up') throw new Error(this.state)
      this.end = ended
      const check = () =>
        new Promise<void>((resolve) => {
          if (this.state === 'hung') this.finishCheck = resolve
          else resolve()
        })
      return { check, close: () => this.#note('closes') }
    },
    opened: () => this.#note('opened'),
    lost: (_session, error) => {
      this.#note(`lost: ${messageOf(error)}`)
      this.onLost()
    },
    failed: (error) => this.failures.push(messageOf(error)),
  })

  get timers(): number {
    return this.#timers.count
  }

  /** What has happened since the last call. */
  take(): string[] {
    return this.log.splice(0)
  }

  #note(what: string): void {
    this.log.push(`${this.#timers.now()} ${what}`)
  }
}

test('reconnects with backoff, and passes the session to waiting calls', async () => {
  const bench = new Bench()
  await bench.connection.start()
  await bench.pass(60_000)
  assert.deepEqual(bench.take(), ['0 tries', '0 opened'])
  bench.state = 'down'
  bench.end(new Error('reset'))
  const got: string[] = []
  bench.connection.whenOpen(() => got.push('one'))
  const cancel = bench.connection.whenOpen(() => got.push('two'))
  assert.ok(!bench.connection.isOpen)
  await bench.pass(16_300)
  const tries = ['60100', '60300', '60700', '61500', '63100', '66300', '71300', '76300']
  assert.deepEqual(bench.take(), ['60000 closes', '60000 lost: reset', ...tries.map((at) => `${at} tries`)])
  cancel()
  bench.state = 'up'
  await bench.pass(5_000)
  assert.deepEqual(bench.take(), ['81300 tries', '81300 opened'])
  assert.deepEqual(got, ['one'])
  bench.connection.close()
})

test('does not ask an agent all the time that hangs up on every client', async () => {
  const bench = new Bench()
  await bench.connection.start()
  let count = 0
  for (let second = 0; second < 60; second++) {
    if (bench.connection.isOpen) bench.end(new Error('hung up'))
    await bench.pass(1_000)
    count += bench.take().filter((line) => line.endsWith('tries')).length
  }
  assert.ok(count > 10 && count < 20, `${count} attempts in a minute`)
  bench.connection.close()
})

test('gives up a session that does not answer', async () => {
  const bench = new Bench()
  await bench.connection.start()
  bench.state = 'hung'
  await bench.pass(20_000)
  const [, , ...rest] = bench.take()
  assert.deepEqual(rest, ['20000 closes', '20000 lost: no answer within 10000 ms'])
  bench.state = 'up'
  await bench.pass(100)
  assert.deepEqual(bench.take(), ['20100 tries', '20100 opened'])
  bench.connection.close()
})

test('waits for an agent that starts at the same time, until its time is up', async () => {
  const bench = new Bench()
  bench.state = 'down'
  const started = bench.connection.start()
  await bench.pass(1_000)
  bench.state = 'up'
  await bench.pass(1_000)
  await started
  assert.equal(bench.take().at(-1), '1500 opened')

  const late = new Bench()
  late.state = 'down'
  const failed = assert.rejects(late.connection.start(), { message: 'down' })
  await late.pass(10_000)
  await failed
  assert.equal(late.timers, 0)
})

test('does not try again what the agent refuses', async () => {
  const bench = new Bench()
  bench.state = 'refusing'
  await assert.rejects(bench.connection.start(), { message: 'refusing' })
  assert.deepEqual(bench.take(), ['0 tries'])
})

test('leaves no timer when it is closed', async () => {
  for (const state of ['up', 'down'] as const) {
    const bench = new Bench()
    await bench.connection.start()
    bench.state = state
    if (state === 'down') bench.end(new Error('reset'))
    bench.connection.close()
    assert.equal(bench.timers, 0)
    await bench.pass(60_000)
    assert.ok(!bench.log.includes('60000 tries'))
  }
})

test('resets its backoff after a session that has lasted', async () => {
  const bench = new Bench()
  await bench.connection.start()
  bench.state = 'down'
  bench.end(new Error('reset'))
  await bench.pass(20_000)
  bench.state = 'up'
  await bench.pass(60_000)
  bench.end(new Error('reset'))
  await bench.pass(100)
  assert.ok(bench.connection.isOpen)
})

test('uses an open session immediately, and only once', async () => {
  const bench = new Bench()
  await bench.connection.start()
  let uses = 0
  bench.connection.whenOpen(() => uses++)
  assert.equal(uses, 1)
  bench.end(new Error('reset'))
  await bench.pass(1_000)
  assert.equal(uses, 1)
})

test('rejects with the last real error when the timeout interrupts an attempt', async () => {
  const bench = new Bench()
  bench.state = 'down'
  const failed = assert.rejects(bench.connection.start(), { message: 'down' })
  await bench.pass(1_000)
  bench.state = 'slow'
  await bench.pass(9_000)
  await failed
  assert.equal(bench.timers, 0)
})

test('counts a session that ends while it is opened as a failed attempt', async () => {
  const bench = new Bench()
  await bench.connection.start()
  bench.state = 'brief'
  bench.end(new Error('reset'))
  await bench.pass(100)
  assert.deepEqual([bench.connection.isOpen, bench.failures], [false, ['brief']])
})

test('ignores the late response and the late end of a session that it has given up', async () => {
  const bench = new Bench()
  await bench.connection.start()
  const endOfFirst = bench.end
  bench.state = 'hung'
  await bench.pass(20_000)
  bench.state = 'up'
  bench.finishCheck()
  await bench.pass(100)
  endOfFirst(new Error('late'))
  assert.deepEqual([bench.connection.isOpen, bench.timers], [true, 1])
})

test('does not reconnect when a listener of the loss closes it', async () => {
  const bench = new Bench()
  await bench.connection.start()
  bench.onLost = () => bench.connection.close()
  bench.end(new Error('reset'))
  assert.equal(bench.timers, 0)
})

test('ends an attempt that is in flight when it is closed', async () => {
  for (const hasSucceeded of [false, true]) {
    const bench = new Bench()
    await bench.connection.start()
    bench.state = 'slow'
    bench.end(new Error('reset'))
    await bench.pass(100)
    bench.take()
    if (hasSucceeded) bench.finishOpening()
    bench.connection.close()
    await bench.pass(0)
    assert.deepEqual(
      [bench.take(), bench.timers, bench.failures],
      [hasSucceeded ? ['100 closes'] : [], 0, []],
    )
  }
})
