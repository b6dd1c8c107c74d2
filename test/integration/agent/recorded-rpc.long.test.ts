/**
 * Recorded RPC connections of a Serf agent, replayed to this one: it gets the same bytes,
 * and must answer with the same records, errors, types and fields in the same order.
 * Times, ports, measurements and Lamport times may differ. The events of the recording are
 * caused again meanwhile.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Packr } from 'msgpackr'
import { RpcReader } from '../../../src/agent/rpc/reader.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { RPC_TOKEN, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { bytesOf, type Step, type Transcript, transcripts } from '../../support/transcripts.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

/** Fields whose texts must be equal. All others are compared by type. */
const EXACT_FIELDS = new Set(['Error', 'Event', 'Type', 'Name'])

/** The structure of a value without its measurements. A list of equal items counts as one item. */
function shapeOf(value: unknown, field = ''): unknown {
  if (value instanceof Map) return shapeOfEntries([...value])
  if (Array.isArray(value))
    return value.length === 0 ? [] : [...new Set(value.map((item) => JSON.stringify(shapeOf(item))))].sort()
  if (value instanceof Uint8Array) return 'bytes'
  if (typeof value === 'bigint' || typeof value === 'number') return 'number'
  if (typeof value !== 'string') return value
  return EXACT_FIELDS.has(field) ? masked(value) : 'text'
}

/** Masks addresses, which differ in each run. */
function masked(text: string): string {
  return text.replace(/\d+\.\d+\.\d+\.\d+(:\d+)?/g, 'ADDRESS')
}

/** Maps with free keys, which are no records, are compared by the types of their values. */
function shapeOfEntries(entries: readonly (readonly [unknown, unknown])[]): unknown {
  const isRecord = entries.some(([key]) => typeof key === 'string' && /^[A-Z]/.test(key))
  if (!isRecord)
    return `map of ${[...new Set(entries.map(([, value]) => (value instanceof Map ? 'maps' : typeof value)))].sort()}`
  return Object.fromEntries(entries.map(([key, value]) => [key, shapeOf(value, String(key))]))
}

function valuesOf(bytes: Uint8Array): unknown[] {
  const reader = new RpcReader(1 << 24)
  reader.push(bytes)
  const values: unknown[] = []
  for (let next = reader.next(); next !== undefined; next = reader.next()) values.push(next.value)
  return values
}

/** One connection to an agent, which is read value by value. */
class Connection {
  readonly #socket: Socket
  readonly #reader = new RpcReader(1 << 24)
  #isClosed = false

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', (bytes) => this.#reader.push(bytes))
    socket.on('error', () => undefined)
    socket.on('close', () => {
      this.#isClosed = true
    })
  }

  static async open(agent: SerfAgent): Promise<Connection> {
    const [host, port] = agent.rpc.split(':')
    const socket = connect({ host, port: Number(port) })
    await once(socket, 'connect')
    return new Connection(socket)
  }

  write(bytes: Uint8Array): void {
    this.#socket.write(bytes)
  }

  async read(): Promise<unknown> {
    const hasRecord = () => {
      const next = this.#reader.next()
      if (next === undefined && this.#isClosed) throw new Error('the agent hung up')
      return next
    }
    return (await eventually('a record from the agent', hasRecord, { every: 5 })).value
  }

  async closed(): Promise<void> {
    await eventually('the agent hangs up', () => this.#isClosed, { every: 5 })
  }

  end(): void {
    this.#socket.destroy()
  }
}

function isLog(step: Step): boolean {
  return JSON.stringify(step.decoded).includes('"Log"')
}

/** Causes a recorded event of a stream. */
type Cause = () => Promise<unknown>

/** Each of the `causes` runs when the record before its event has arrived. */
async function replay(agent: SerfAgent, { sequence }: Transcript, causes: readonly Cause[]): Promise<void> {
  const connection = await Connection.open(agent)
  const caused: Promise<unknown>[] = []
  try {
    for (const [i, step] of sequence.entries()) {
      if (step.close) {
        if (step.from === 'agent') await connection.closed()
        continue
      }
      if (step.from === 'client') {
        connection.write(bytesOf(step))
        // A request that was recorded in several pieces is sent in several pieces.
        if (sequence[i + 1]?.from === 'client') await sleep(20)
        continue
      }
      if (sequence[i - 1]?.from === 'agent') continue
      // Records between two requests come in any order, since acks and responses of
      // several members race.
      const end = sequence.findIndex(
        (later, at) => at > i && (later.from === 'client' || later.close === true),
      )
      const recorded = sequence.slice(i, end < 0 ? undefined : end).filter((one) => !isLog(one))
      const wanted = recorded.map((one) =>
        JSON.stringify(valuesOf(bytesOf(one)).map((value) => shapeOf(value))),
      )
      const received: string[] = []
      for (const one of recorded) {
        if (JSON.stringify(one.decoded).includes('"Event"')) caused.push(causes[caused.length]())
        const values: unknown[] = []
        while (values.length < valuesOf(bytesOf(one)).length) values.push(shapeOf(await connection.read()))
        received.push(JSON.stringify(values))
      }
      assert.deepEqual(received.sort(), wanted.sort())
    }
    await Promise.all(caused)
  } finally {
    connection.end()
  }
}

/** Recordings that cannot be replayed here, each with the reason. */
const SKIPPED: Record<string, string> = {
  'monitor-and-stream':
    'log lines differ; the streams of a monitor are in same-output.long.test.ts and in the transcripts of the command line',
  'monitor-agent-dies': 'needs no agent that answers',
  'monitor-errors': 'log lines come in between',
  leave: 'in `start-and-stop.test.ts`',
  'keys-list-two': 'the state of another recording',
  'members-after-force-leave': 'the state of another recording',
  'query-many-nodes': 'needs members of eighteen names',
}

describe('recordings', { skip: withoutSerf }, () => {
  const scope = suiteScope()
  const agents: Record<string, SerfAgent> = {}
  let charlie: Promise<SerfAgent>

  before(async () => {
    const key = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
    const joined = join(folderOf(scope), 'joined')
    const handlers = ['query:load=echo 1.02', `member-join=grep ^bravo && touch ${joined}`].map(
      (handler) => `-event-handler=${handler}`,
    )
    agents.alpha = await SerfAgent.run(scope, {
      program: 'folkmoot',
      name: 'alpha',
      flags: ['-tag', 'role=web', '-tag', 'dc=east', ...handlers],
    })
    agents.bravo = await SerfAgent.run(scope, {
      program: 'serf',
      name: 'bravo',
      flags: ['-tag', 'role=db', '-event-handler', 'query:load=echo 2.04', `-join=${agents.alpha.ip}`],
    })
    agents.auth = await SerfAgent.run(scope, {
      program: 'folkmoot',
      name: 'guard',
      token: RPC_TOKEN,
    })
    agents.vault = await SerfAgent.run(scope, {
      program: 'folkmoot',
      name: 'vault',
      flags: [`-encrypt=${key}`],
      token: RPC_TOKEN,
    })
    agents.plain = await SerfAgent.run(scope, { program: 'folkmoot', name: 'plain', token: RPC_TOKEN })
    await (await startPeer(scope, 'peer')).join([agents.plain.address])
    const isMeasured = async () => (await folkmootAt(agents.alpha, 'rtt', 'bravo')).exit === 0
    await eventually('alpha has the coordinate of bravo', isMeasured)
    // Joins are held back for a second, and must not appear in a stream.
    await eventually('alpha has passed on the join of bravo', () => existsSync(joined))
  })

  const CAUSES: Record<string, Cause[]> = {
    'stream-user-filter': [
      () => agents.alpha.event('deploy', 'build-77', { coalesce: false }),
      () => agents.alpha.event('deploy', '9c45b87', { coalesce: true }),
    ],
    'stream-query-respond': [() => agents.bravo.query('-timeout=4s', 'uptime', 'since boot')],
    'stream-member-events': [
      async () => {
        const flags = ['-tag', 'role=cache', `-join=${agents.alpha.ip}`]
        charlie = SerfAgent.run(scope, { program: 'serf', name: 'charlie', flags })
        await charlie
      },
      async () => (await charlie).setTag('role', 'proxy'),
      async () => (await charlie).leave(),
    ],
  }

  for (const transcript of transcripts) {
    const { name, how } = transcript
    if (name in SKIPPED || name.includes('doomed') || /doomed|delta/.test(how)) continue
    const who = how.includes(RPC_TOKEN) ? 'auth' : how.includes('agent vault') ? 'vault' : 'alpha'
    test(`answers the recording ${name}`, { timeout: 60_000 }, () => {
      const recording = adapted(
        name.startsWith('keys-') ? withToken(transcript) : transcript,
        agents.bravo.ip,
      )
      return replay(agents[name === 'keys-encryption-off' ? 'plain' : who], recording, CAUSES[name] ?? [])
    })
  }
})

/**
 * The recording with the address of the second member here, and with query timeouts of 3 s in
 * place of 300 and 400 ms, which a busy machine would miss.
 */
function adapted(transcript: Transcript, ip: string): Transcript {
  const text = (value: string) => Buffer.from([0xa0 | value.length, ...Buffer.from(value)]).toString('hex')
  const shortTimeout = new RegExp(`(?<=${text('Timeout')})(ce|d2)(11e1a300|17d78400)`)
  const sequence = transcript.sequence.map((step) => {
    if (step.from === 'agent' || step.hex === undefined) return step
    const hex = step.hex.replace(text('127.0.2.32'), text(ip)).replace(shortTimeout, 'ceb2d05e00')
    return { ...step, hex }
  })
  return { ...transcript, sequence }
}

/** The recording with the command `auth` after its handshake, which Serf does not need for key commands. */
function withToken(transcript: Transcript): Transcript {
  const packr = new Packr({ useRecords: false, variableMapSize: true })
  const stepOf = (from: Step['from'], ...decoded: object[]): Step => {
    return { from, decoded, hex: decoded.map((value) => packr.pack(value).toString('hex')).join('') }
  }
  const request = stepOf('client', { Command: 'auth', Seq: 99 }, { AuthKey: RPC_TOKEN })
  const response = stepOf('agent', { Error: '', Seq: 99 })
  const afterHandshake = transcript.sequence.findIndex(({ from }) => from === 'agent') + 1
  return { ...transcript, sequence: transcript.sequence.toSpliced(afterHandshake, 0, request, response) }
}
