/** `query` and `reachability`: queries to all members. Responses are printed as they come. */

import type { Flags } from '../../agent/go/flags.ts'
import { tagsOf, UsageError } from '../../agent/go/flags.ts'
import { sortedByKey } from '../../agent/go/text.ts'
import type { RpcClient } from '../../agent/rpc/client.ts'
import type { RpcQueryRequest } from '../../agent/rpc/records.ts'
import {
  attempt,
  type CliEnvironment,
  type Command,
  FORMAT_FLAG,
  formatOf,
  RPC_FLAGS,
  withAgent,
} from '../command.ts'
import { shown, shownJson, textOfBytes } from '../printable.ts'
import { namedPayload } from './membership.ts'

const DECODER = new TextDecoder('utf-8', { ignoreBOM: true })
const NEWLINE = 10

export const query: Command = {
  summary: 'Send a query and print the responses',
  usage: 'query [options] name [payload]',
  about: 'Broadcasts a query, and prints acks and responses as they arrive.',
  examples: ['query uptime', 'query -tag role=web -timeout=2s load 15'],
  flags: {
    ...RPC_FLAGS,
    format: FORMAT_FLAG,
    'no-ack': { kind: 'bool', help: 'do not request acks' },
    node: { kind: 'texts', help: 'only this member; may be repeated' },
    'relay-factor': { kind: 'int', help: 'number of members that also relay each response (0 to 255)' },
    tag: { kind: 'texts', help: 'only members whose tag matches: key=regexp; may be repeated' },
    timeout: {
      kind: 'duration',
      help: 'how long to wait for responses (default: depends on the cluster size)',
    },
  },
  async run(flags, environment) {
    const filterTags = tagsOf(flags.texts('tag'))
    // An empty expression matches every value, so the query would run on all members.
    for (const [tag, expression] of Object.entries(filterTags))
      if (expression === '')
        throw new UsageError(
          `-tag ${tag}= would select every member. If that is intended, write '${tag}=.*'.`,
        )
    const [name, payload] = namedPayload('query', flags, environment)
    const relayFactor = flags.int('relay-factor', 0)
    if (relayFactor < 0 || relayFactor > 255) throw new UsageError('Relay factor must be between 0 and 255')
    const nodes = flags.texts('node')
    const request: RpcQueryRequest = {
      filterNodes: nodes.length === 0 ? null : [...nodes],
      filterTags,
      requestAck: !flags.isSet('no-ack'),
      relayFactor,
      timeout: flags.duration('timeout', 0n),
      name,
      payload,
    }
    return withAgent(flags, environment, (client) => ask(client, request, flags, environment))
  },
}

async function ask(
  client: RpcClient,
  request: RpcQueryRequest,
  flags: Flags,
  environment: CliEnvironment,
): Promise<number> {
  const format = flags.text('format', 'text')
  if (format !== 'text' && format !== 'json') throw new UsageError(`Invalid format: ${format}`)
  const { pushed } = await attempt('Error sending query', client.query(request))
  const isText = formatOf(flags) === 'text'
  if (isText) environment.out(`Query '${request.name}' dispatched\n`)
  let isInterrupted = false
  const release = environment.onInterrupt(() => {
    isInterrupted = true
    void pushed.return()
  })
  const acks: string[] = []
  const responses = new Map<string, Uint8Array>()
  for await (const { type, from, payload } of pushed) {
    if (type === 'ack') {
      acks.push(from)
      if (isText) environment.out(`Ack from '${shown(from, environment)}'\n`)
    } else if (type === 'response') {
      const answer = payload ?? new Uint8Array(0)
      responses.set(from, answer)
      if (isText) printResponse(from, answer, environment)
    }
  }
  release()
  if (isInterrupted) return 1
  if (!isText) {
    const json = {
      Acks: acks.length === 0 ? null : acks,
      Responses: Object.fromEntries(
        sortedByKey(responses).map(([from, answer]) => [from, DECODER.decode(answer)]),
      ),
    }
    environment.out(`${shownJson(json, environment)}\n`)
    return 0
  }
  if (request.requestAck) environment.out(`Total Acks: ${acks.length}\n`)
  environment.out(`Total Responses: ${responses.size}\n`)
  return 0
}

/**
 * Prints one line for each response. In a pipe its bytes stay unchanged. On a terminal they are
 * escaped, so that they cannot add a line.
 */
function printResponse(from: string, answer: Uint8Array, environment: CliEnvironment): void {
  const body = answer.at(-1) === NEWLINE ? answer.subarray(0, -1) : answer
  const head = `Response from '${shown(from, environment)}': `
  if (environment.isTerminal) environment.out(`${head}${shown(textOfBytes(body), environment)}\n`)
  else environment.out(Buffer.concat([Buffer.from(head), body, Buffer.from('\n')]))
}

const TIPS = `What to check:
* Run "folkmoot doctor" to see in which direction UDP is blocked.
* Firewalls must allow the cluster port (7946 by default) for both UDP and TCP.
* "folkmoot members" shows each advertised address. All members must be able to reach it.
* Behind a NAT or in a container, set -advertise to the external address and forward the port.
* Run "folkmoot why NAME" to see which members suspect NAME.`

const MISSING_ACKS_HINT = 'Packets to or from these members are being lost.'
const EXTRA_ACKS_HINT =
  'These members responded although they are not listed as alive, so their probes are probably failing.'

export const reachability: Command = {
  summary: 'Check that all live members are reachable',
  usage: 'reachability [options]',
  about: 'Requests an ack from every live member, and lists the members that do not respond.',
  examples: ['reachability -verbose'],
  flags: {
    ...RPC_FLAGS,
    format: FORMAT_FLAG,
    verbose: { kind: 'bool', help: 'print each ack as it arrives' },
  },
  run: (flags, environment) => withAgent(flags, environment, (client) => reach(client, flags, environment)),
}

async function reach(client: RpcClient, flags: Flags, environment: CliEnvironment): Promise<number> {
  const isText = formatOf(flags) === 'text'
  const say = (line: string) => {
    if (isText) environment.out(`${line}\n`)
  }
  const members = await attempt('Error getting members', client.call('members'))
  const live = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name))
  say(`Total members: ${members.length}, live members: ${live.size}`)
  say('Starting reachability test...')
  const startedAt = environment.now()
  const ping = { filterNodes: null, filterTags: null, requestAck: true, relayFactor: 0, timeout: 0 }
  const { pushed } = await attempt(
    'Error sending query',
    client.query({ ...ping, name: '_serf_ping', payload: null }),
  )
  let isInterrupted = false
  const release = environment.onInterrupt(() => {
    isInterrupted = true
    void pushed.return()
  })
  const acked = new Set<string>()
  let lastAt = startedAt
  let duplicates = 0
  for await (const { type, from } of pushed) {
    if (type !== 'ack') continue
    lastAt = environment.now()
    if (acked.has(from)) {
      duplicates += 1
      say(`Duplicate response from '${shown(from, environment)}'`)
    }
    acked.add(from)
    if (flags.isSet('verbose')) say(`\tAck from '${shown(from, environment)}'`)
  }
  release()
  if (isInterrupted) {
    say('Test interrupted')
    return 1
  }
  if (flags.isSet('verbose')) {
    const seconds = (ms: number) => (ms / 1000).toFixed(2)
    say(
      `Query time: ${seconds(environment.now() - startedAt)} sec, time to last response: ${seconds(lastAt - startedAt)} sec`,
    )
  }
  const missing = [...live].filter((name) => !acked.has(name))
  const unexpected = [...acked].filter((name) => !live.has(name))
  if (!isText)
    environment.out(
      `${shownJson({ members: members.length, live: live.size, acks: [...acked], missing, unexpected }, environment)}\n`,
    )
  return verdict(
    {
      missing: missing.map((name) => shown(name, environment)),
      unexpected: unexpected.map((name) => shown(name, environment)),
      duplicates,
      live: live.size,
      acked: acked.size,
    },
    say,
  )
}

interface Reachability {
  missing: string[]
  unexpected: string[]
  duplicates: number
  live: number
  acked: number
}

function verdict(reached: Reachability, say: (line: string) => void): number {
  if (reached.duplicates > 0) say('Duplicate responses mean that the names of members are not unique.')
  if (reached.acked === reached.live) {
    if (reached.duplicates > 0) return 1
    say('Successfully contacted all live nodes')
    return 0
  }
  const [headline, names, reason] =
    reached.acked < reached.live
      ? ['Received less acks than live nodes! Missing acks from:', reached.missing, MISSING_ACKS_HINT]
      : ['Received more acks than live nodes! Acks from non-live nodes:', reached.unexpected, EXTRA_ACKS_HINT]
  say(headline)
  for (const name of names) say(`\t${name}`)
  say(`${reason}\n\n${TIPS}`)
  return 1
}
