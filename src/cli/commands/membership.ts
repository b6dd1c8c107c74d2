/** `join`, `leave`, `force-leave`, `tags` and `event`. */

import type { Flags } from '../../agent/go/flags.ts'
import { tagsOf, UsageError } from '../../agent/go/flags.ts'
import {
  attempt,
  type CliEnvironment,
  type Command,
  FORMAT_FLAG,
  formatOf,
  RPC_FLAGS,
  report,
  withAgent,
} from '../command.ts'

const FLAGS = { ...RPC_FLAGS, format: FORMAT_FLAG }

/** Like `withAgent`. An invalid format must not be noticed only after the cluster has changed. */
const change: typeof withAgent = (flags, environment, use) => {
  formatOf(flags)
  return withAgent(flags, environment, use)
}

export const join: Command = {
  summary: 'Join a cluster',
  usage: 'join [options] address ...',
  about: 'Makes a running agent join a cluster through one or more seeds: host, host:port or name/host:port.',
  examples: ['join 10.0.0.2', 'join 10.0.0.2:7946 seed.example.org'],
  flags: { ...FLAGS, replay: { kind: 'bool', help: 'deliver user events from before the join' } },
  async run(flags, environment) {
    if (flags.args.length === 0)
      throw new UsageError('At least one address to join must be specified.', { showHelp: true })
    const request = { existing: [...flags.args], replay: flags.isSet('replay') }
    return change(flags, environment, async (client) => {
      const joined = await attempt('Error joining the cluster', client.call('join', request))
      const text = `Successfully joined cluster by contacting ${joined} nodes.`
      report(flags, environment, text, { joined })
      return 0
    })
  },
}

export const leave: Command = {
  summary: 'Leave the cluster and stop the agent',
  usage: 'leave [options]',
  about: 'Makes the agent leave the cluster gracefully and exit.',
  examples: ['leave'],
  flags: FLAGS,
  async run(flags, environment) {
    return change(flags, environment, async (client) => {
      await attempt('Error leaving', client.call('leave'))
      report(flags, environment, 'Graceful leave complete', { left: true })
      return 0
    })
  },
}

export const forceLeave: Command = {
  summary: 'Mark a failed member as left',
  usage: 'force-leave [options] name',
  about:
    'Marks a failed member as left, so that other members stop reconnecting to it. A live member refutes this and stays.',
  examples: ['force-leave web-3', 'force-leave -prune web-3'],
  flags: { ...FLAGS, prune: { kind: 'bool', help: 'remove the member from all member lists' } },
  async run(flags, environment) {
    if (flags.args.length !== 1 || flags.args[0] === '')
      throw new UsageError('A node name must be specified to force leave.', { showHelp: true })
    const request = { node: flags.args[0], prune: flags.isSet('prune') }
    return change(flags, environment, async (client) => {
      await attempt('Error force leaving', client.call('force-leave', request))
      report(flags, environment, '', { node: request.node, pruned: request.prune })
      return 0
    })
  },
}

export const tags: Command = {
  summary: 'Change the tags of an agent',
  usage: 'tags [options] ...',
  about: 'Sets and deletes tags of a running agent.',
  examples: ['tags -set role=web -set zone=a', 'tags -delete zone'],
  flags: {
    ...FLAGS,
    delete: { kind: 'texts', help: 'a tag to delete; may be repeated' },
    set: { kind: 'texts', help: 'a tag to set: key=value; may be repeated' },
  },
  async run(flags, environment) {
    if (!flags.has('set') && !flags.has('delete')) throw new UsageError('', { showHelp: true })
    return change(flags, environment, async (client) => {
      const deleteTags = flags.has('delete') ? [...flags.texts('delete')] : null
      const request = { tags: tagsOf(flags.texts('set')), deleteTags }
      await attempt('Error setting tags', client.call('tags', request))
      report(flags, environment, 'Successfully updated agent tags', request)
      return 0
    })
  },
}

export const event: Command = {
  summary: 'Broadcast a user event',
  usage: 'event [options] name [payload]',
  about: 'Sends a user event to all members.',
  examples: ['event deploy 1.4.2', 'event -coalesce=false job 17'],
  flags: {
    ...FLAGS,
    coalesce: {
      kind: 'bool',
      help: 'allow receivers to coalesce events of this name (default true; disable with -coalesce=false)',
    },
  },
  async run(flags, environment) {
    const [name, payload] = namedPayload('event', flags, environment)
    const coalesce = flags.isSet('coalesce', true)
    return change(flags, environment, async (client) => {
      await attempt('Error sending event', client.call('event', { name, payload, coalesce }))
      const text = `Event '${name}' dispatched! Coalescing enabled: ${coalesce}`
      report(flags, environment, text, { name, coalesce })
      return 0
    })
  },
}

/**
 * The name and payload of an event or a query. A missing payload is null, which differs
 * from an empty one.
 */
export function namedPayload(
  what: 'event' | 'query',
  { args }: Flags,
  environment: CliEnvironment,
): [string, Uint8Array | null] {
  if (args.length === 0 || args[0] === '')
    throw new UsageError(`${what === 'event' ? 'An' : 'A'} ${what} name must be specified.`, {
      showHelp: true,
    })
  if (args.length > 2) {
    throw new UsageError('Too many command line arguments. Only a name and payload must be specified.', {
      showHelp: true,
    })
  }
  return [args[0], args.length === 2 ? environment.argumentBytes(args[1]) : null]
}
