/**
 * A Serf agent and one of this package go through the same steps. Console, log and the input of
 * handlers must be the same, except for addresses, times and measurements.
 */

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { type Program, RPC_TOKEN, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { folkmootAt } from '../cli/in-process.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const KINDS: readonly Program[] = ['folkmoot', 'serf']
const WAIT = { within: 60_000, every: 100 }
const folder = temporaryFolder('folkmoot-beside-')
const skip = withoutSerf

/** Runs both kinds at once, each with its own folder. */
async function both<Value>(
  live: (kind: Program, directory: string) => Promise<Value>,
): Promise<[Value, Value]> {
  const [ours, real] = await Promise.all(
    KINDS.map(async (kind) => {
      const directory = mkdtempSync(join(folder, `${kind}-`))
      return live(kind, directory)
    }),
  )
  return [ours, real]
}

/** Masks what differs in each run. */
function masked(text: string, directory: string): string {
  return text
    .replaceAll(directory, 'FOLDER')
    .replace(/\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d/g, 'TIME')
    .replace(/127\.\d+\.\d+\.\d+(:\d+)?/g, 'ADDRESS')
}

/**
 * Lines that come at any time or by chance: accepted clients, member events, slow scripts, and how
 * a Serf agent notices its own end. Only this package warns that no packet reaches the advertised address.
 */
const BY_CHANCE =
  /Accepted client|Failed to stream|Received event: member|join is not confirmed|Serf shutdown detected|slow, execution/

/** A Serf agent can send empty records at the end of a query. Its client then exits with unread data. */
const RESET_BY_CLIENT = /failed to decode request header: read tcp .* connection reset by peer/

/** A Serf agent writes a text and its line break separately, so another line can come between them. */
function completeLines(output: string): string[] {
  const lines: string[] = []
  let lateBreaks = 0
  // The agent can also exit before the last line break.
  for (const line of output.split('\n').slice(0, -1)) {
    const texts = line === '' && lateBreaks > 0 ? [] : line.split(/(?= {4}TIME \[|==> )/)
    lateBreaks += texts.length - 1
    lines.push(...texts)
  }
  return lines
}

test('separates the lines that a Serf agent has written at the same time', () => {
  const [one, other] = ['    TIME [INFO] agent: one', '    TIME [DEBUG] serf: other']
  assert.deepEqual(completeLines(`\n${one}${other}\n\n\n${one}`), ['', one, other, ''])
})

/** The console output: the lines of the agent itself, and its own lines in the log. */
function ownLines({ output }: SerfAgent, directory: string): string[] {
  return completeLines(masked(output, directory))
    .filter((line) => !/^ {4}TIME/.test(line) || / agent(\.\w+)?: /.test(line))
    .filter((line) => !BY_CHANCE.test(line) && !RESET_BY_CLIENT.test(line))
}

describe('beside a real agent', { concurrency: 2 }, () => {
  test('prints the same console output from start to leave', {
    skip,
  }, async (t) => {
    const [ours, real] = await both(async (kind, directory) => {
      const seed = await SerfAgent.run(t, {
        program: 'serf',
        name: 'n2',
        flags: [`-encrypt=${KEY}`],
      })
      const file = join(directory, 'a.json')
      const good = { tags: { zone: 'a' }, role: 'web', log_level: 'debug', retry_interval: '1ms' }
      writeFileSync(file, JSON.stringify(good))
      const agent = await SerfAgent.run(t, {
        program: kind,
        name: 'n1',
        flags: [
          `-config-file=${file}`,
          `-encrypt=${KEY}`,
          `-advertise=${freshIp()}:9999`,
          '-rejoin',
          `-join=${seed.ip}`,
          '-event-handler=user:x=true',
        ],
      })
      await agent.prints('agent: Received event: member-join')
      const reload = async (settings: unknown, until: string) => {
        writeFileSync(file, JSON.stringify(settings))
        const before = agent.output.length
        agent.child.kill('SIGHUP')
        await eventually(until, () => agent.output.slice(before).includes(until), WAIT)
      }
      await reload({ ...good, tags: { zone: 'b' } }, 'Reloading configuration...')
      await agent.prints('agent: Received event: member-update')
      const later = { ...good, tags: { zone: 'b' } }
      await reload({ ...later, log_level: 'loud' }, 'Invalid log level')
      await reload({ nonsense: 1 }, 'Failed to reload configs')
      await reload({ ...later, event_handlers: ['nobody=x'] }, 'Invalid event script')
      if (kind === 'folkmoot') await agent.prints('the join is not confirmed (firewall)')
      agent.child.kill('SIGINT')
      const status = await agent.ended()
      // Serf's own leave takes 2.6 of its 3 s, so its exit status depends on the load.
      if (kind === 'folkmoot') {
        assert.equal(status, 0, 'it leaves although no acknowledgement can reach it')
        assert.match(agent.output, /Received event: member-leave/, 'its handlers receive its leave')
      }
      return ownLines(agent, directory)
    })
    assert.deepEqual(ours, real)
  })

  const SECOND_SIGNALS = ['SIGINT', 'SIGHUP', 'SIGTERM'] as const
  const ENDINGS: [Record<string, unknown>, NodeJS.Signals[]][] = [
    [{}, ['SIGTERM']],
    [{ skip_leave_on_interrupt: true }, ['SIGINT']],
    [{ leave_on_terminate: true }, ['SIGTERM']],
  ]
  // The second signal must come within the second that a leave takes, which needs an idle machine.
  if (IS_FULL_MATRIX) for (const second of SECOND_SIGNALS) ENDINGS.push([{}, ['SIGINT', second]])
  for (const [settings, signals] of ENDINGS) {
    test(`handles ${signals} in the same way with ${JSON.stringify(settings)}`, { skip }, async (t) => {
      const [ours, real] = await both(async (kind, directory) => {
        const file = join(directory, 'a.json')
        writeFileSync(file, JSON.stringify(settings))
        // Both raise this timeout to 1 s and warn. With a peer, Serf's leave could exceed that second.
        const flags = [`-config-file=${file}`, '-broadcast-timeout=1ms']
        const agent = await SerfAgent.run(t, { program: kind, name: 'n1', flags })
        await agent.prints('agent: Received event: member-join')
        for (const [i, signal] of signals.entries()) {
          if (i > 0) await agent.prints('Gracefully shutting down agent...')
          agent.child.kill(signal)
        }
        return { status: await agent.ended(), lines: ownLines(agent, directory) }
      })
      assert.deepEqual(ours, real)
    })
  }

  /** The input of a handler for all events, one item for each run. */
  async function handlerInputs(t: TestContext, kind: Program, directory: string): Promise<string[]> {
    const script = join(directory, 'handler.sh')
    const received = join(directory, 'heard')
    mkdirSync(received)
    // Each run writes its own file, which is complete when it is renamed.
    writeFileSync(
      script,
      `#!/bin/sh\nd=$(mktemp -d ${directory}/run-XXXXXX)\nenv | grep '^SERF_' | sort > $d/told\necho -- >> $d/told\ncat >> $d/told\nmv $d/told ${received}/$(date +%s%N)\n`,
      { mode: 0o755 },
    )
    const tags = ['-tag', 'role=web', '-tag', 'data-center=eäst 1', '-tag', 'x.y=']
    const agent = await SerfAgent.run(t, {
      program: kind,
      name: 'n1',
      flags: [...tags, '-event-handler', script],
    })
    const runs = () => {
      const names = readdir(received)
      return names.map((name) => masked(readFileSync(join(received, name), 'utf8'), directory))
    }
    const until = (text: string) => eventually(text, () => runs().some((run) => run.includes(text)), WAIT)
    await until('SERF_EVENT=member-join')
    const other = await SerfAgent.run(t, {
      program: 'serf',
      name: 'n2',
      flags: ['-tag', 'role=d\tb', `-join=${agent.ip}`],
    })
    await until('\nn2\t')
    await folkmootAt(agent, 'event', '-coalesce=false', 'deploy me', 'one\ntwo')
    await until('SERF_USER_EVENT=deploy me')
    await folkmootAt(agent, 'event', '-coalesce=false', 'empty')
    await until('SERF_USER_EVENT=empty')
    await folkmootAt(agent, 'query', '-timeout=3s', 'load', 'x\n')
    await until('SERF_QUERY_NAME=load')
    await folkmootAt(other, 'tags', '-set', 'role=cache')
    await until('SERF_EVENT=member-update')
    await folkmootAt(agent, 'tags', '-set', 'role=proxy', '-delete', 'x.y')
    await until('\tproxy\t')
    await folkmootAt(other, 'leave')
    await until('SERF_EVENT=member-leave')
    await folkmootAt(agent, 'force-leave', '-prune', 'n2')
    await until('SERF_EVENT=member-reap')
    return runs()
  }

  function readdir(path: string): string[] {
    return readdirSync(path).sort()
  }

  /**
   * The distinct lines with their event, and the distinct environments, however the events were
   * grouped. A Serf agent repeats updates, and prints tags in any order.
   */
  function separated(runs: readonly string[]): { lines: string[]; environments: string[] } {
    const split = runs.map((run) => {
      const [environment, input] = run.split('--\n')
      const event = /SERF_EVENT=(\S+)/.exec(environment)?.[1]
      const lines = input
        .split('\n')
        .map((line) => `${event}: ${line.replace(/[^\t]*$/, (list) => list.split(',').sort().join(','))}`)
      return { environment, lines }
    })
    return {
      lines: [...new Set(split.flatMap(({ lines }) => lines))].sort(),
      environments: [...new Set(split.map(({ environment }) => environment))].sort(),
    }
  }

  test('gives handlers the same input for every kind of event', { skip }, async (t) => {
    const [ours, real] = await both((kind, directory) => handlerInputs(t, kind, directory))
    assert.deepEqual(separated(ours), separated(real))
    assert.ok(ours.length >= 9, ours.join('\n'))
  })

  test('logs the same about the requests of clients', { skip }, async (t) => {
    const [ours, real] = await both(async (kind, directory) => {
      // For a command with arguments this log shows only the program.
      const failing = join(directory, 'fail.sh')
      writeFileSync(failing, '#!/bin/sh\necho out\nexit 3\n', { mode: 0o755 })
      const agent = await SerfAgent.run(t, {
        program: kind,
        name: 'n1',
        token: RPC_TOKEN,
        flags: [
          '-log-level=debug',
          `-encrypt=${KEY}`,
          `-event-handler=user=${failing}`,
          '-event-handler=query:big=head -c 2000 /dev/zero',
          '-event-handler=query:load=echo 1; echo 2 >&2',
        ],
      })
      await agent.prints('agent: Received event: member-join')
      const calls = [
        ['event', '-coalesce=false', 'deploy', 'a"b\n\u0001ü'],
        ['event', 'deploy', 'x'.repeat(600)],
        ['query', '-timeout=3s', 'load', 'p'],
        ['query', '-timeout=3s', 'big'],
        ['query', '_serf_x'],
        ['force-leave', 'nobody'],
        ['force-leave', '-prune', 'nobody'],
        ['join', '127.255.255.253'],
        ['keys', '-list'],
        ['keys', `-install=${KEY}`],
        ['keys', `-use=${KEY}`],
        ['keys', '-remove', 'YWJjZGVmZ2hpamtsbW5vcA=='],
        ['members', '-name=('],
      ]
      for (const [command, ...args] of calls) await agent.command('serf', command, ...args)
      await agent.prints('Failed to respond to query')
      await agent.command('serf', 'leave')
      assert.equal(await agent.ended(), 0)
      const lines = ownLines(agent, directory).filter((line) => / agent(\.\w+)?: /.test(line))
      // The text of a pattern's error depends on the library.
      return lines.map((line) =>
        // Serf logs control characters as they are; this agent logs them as escapes.
        line.replace(/(Failed to compile regex: ).*/, '$1').replaceAll('\u0000', '\\x00'),
      )
    })
    const sorted = (lines: string[]) => lines.toSorted()
    assert.deepEqual(sorted(ours), sorted(real))
  })
})
