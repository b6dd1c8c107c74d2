/** `info`, `rtt` and `version`. */

import { UsageError } from '../../agent/go/flags.ts'
import { goJson, goQuoted, sortedByKey } from '../../agent/go/text.ts'
import type { RpcClient } from '../../agent/rpc/client.ts'
import type { RpcCoordinate } from '../../agent/rpc/records.ts'
import { attempt, type Command, FORMAT_FLAG, RPC_FLAGS, report, withAgent } from '../command.ts'
import { shown } from '../printable.ts'

/** The newest and the oldest protocol version of Serf that this package supports. */
const PROTOCOL = { newest: 5, oldest: 2 }

export const info: Command = {
  summary: 'Show the statistics of an agent',
  usage: 'info [options]',
  about: 'Prints statistics of the agent, its process, its cluster and its event handlers.',
  examples: ['info', 'info -format=json'],
  flags: { ...RPC_FLAGS, format: FORMAT_FLAG },
  async run(flags, environment) {
    return withAgent(flags, environment, async (client) => {
      const stats = await attempt('Error querying agent', client.call('stats'))
      const groups = sortedByKey(Object.entries(stats)).map(
        ([group, values]): [string, [string, string][]] => [group, sortedByKey(Object.entries(values))],
      )
      const lines = groups.flatMap(([group, values]) => [
        `${group}:`,
        ...values.map(([key, value]) => `\t${shown(key, environment)} = ${shown(value, environment)}`),
      ])
      const json = groups.map(([group, values]): [string, unknown] => [group, Object.fromEntries(values)])
      report(flags, environment, lines.join('\n').trim(), Object.fromEntries(json))
      return 0
    })
  },
}

export const rtt: Command = {
  summary: 'Estimate the round-trip time between two members',
  usage: 'rtt [options] node1 [node2]',
  about:
    "Estimates the round-trip time from network coordinates. The second member defaults to the agent's own.",
  examples: ['rtt web-2', 'rtt web-2 web-3'],
  flags: { ...RPC_FLAGS, format: FORMAT_FLAG },
  async run(flags, environment) {
    return withAgent(flags, environment, async (client) => {
      if (flags.args.length < 1 || flags.args.length > 2) {
        throw new UsageError('One or two node names must be specified', { showHelp: true })
      }
      const [one] = flags.args
      const other = flags.args[1] ?? (await ownName(client))
      const distance = distanceBetween(await coordinateOf(client, one), await coordinateOf(client, other))
      const ms = (distance * 1000).toFixed(3)
      const text = `Estimated ${one} <-> ${other} rtt: ${ms} ms`
      report(flags, environment, text, { from: one, to: other, rtt_ms: Number(ms) })
      return 0
    })
  },
}

async function ownName(client: RpcClient): Promise<string> {
  const stats = await attempt('Error querying agent', client.call('stats'))
  return stats.agent?.name ?? ''
}

async function coordinateOf(client: RpcClient, node: string): Promise<RpcCoordinate> {
  const coordinate = await attempt('Error getting coordinates', client.call('get-coordinate', node))
  if (coordinate !== undefined) return coordinate
  throw new UsageError(`Could not find a coordinate for node ${goQuoted(node)}`)
}

/** Seconds, rounded to nanoseconds. See `Coordinate.DistanceTo` of Serf. */
export function distanceBetween(a: RpcCoordinate, b: RpcCoordinate): number {
  const to = b.vec ?? []
  const length = Math.sqrt(
    (a.vec ?? []).reduce((sum, component, i) => sum + (component - (to[i] ?? 0)) ** 2, 0),
  )
  const raw = length + a.height + b.height
  const adjusted = raw + a.adjustment + b.adjustment
  return Math.trunc((adjusted > 0 ? adjusted : raw) * 1e9) / 1e9
}

/** `version`: the version of the package. */
export function versionCommand(version: string): Command {
  return {
    summary: 'Print the version',
    usage: 'version',
    about: 'Prints the Folkmoot version and the supported protocol versions.',
    examples: ['version'],
    flags: { format: FORMAT_FLAG },
    async run(flags, environment) {
      if (flags.text('format') === 'json') {
        environment.out(
          `${goJson({ version, protocol: PROTOCOL.newest, oldest_protocol: PROTOCOL.oldest })}\n`,
        )
        return 0
      }
      environment.out(
        `${version}\nAgent Protocol: ${PROTOCOL.newest} (Understands back to: ${PROTOCOL.oldest})\n`,
      )
      return 0
    },
  }
}
