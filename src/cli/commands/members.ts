/** `members`: the members that an agent knows. */

import type { Flags } from '../../agent/go/flags.ts'
import { tagsOf } from '../../agent/go/flags.ts'
import { sortedByKey } from '../../agent/go/text.ts'
import type { RpcClient } from '../../agent/rpc/client.ts'
import { hostPort, type RpcMember } from '../../agent/rpc/records.ts'
import {
  attempt,
  type CliEnvironment,
  type Command,
  FORMAT_FLAG,
  formatOf,
  RPC_FLAGS,
  withAgent,
} from '../command.ts'
import { serfTable, shownJson } from '../printable.ts'
import type { LiveView } from './watch.ts'

const REFRESH_INTERVAL_MS = 1_000

export const members: Command = {
  summary: 'List the cluster members',
  usage: 'members [options]',
  about: 'Prints the member list of a running agent.',
  examples: ['members', 'members -status=alive -tag role=web', 'members -format=json'],
  flags: {
    ...RPC_FLAGS,
    detailed: { kind: 'bool', help: 'also show protocol versions (text only)' },
    format: FORMAT_FLAG,
    name: { kind: 'text', help: 'only members whose name matches this regular expression' },
    role: { kind: 'text', help: 'the same as -tag role=...' },
    status: { kind: 'text', help: 'only members whose status matches this regular expression' },
    tag: { kind: 'texts', help: 'only members whose tag matches: key=regexp; may be repeated' },
    watch: { kind: 'bool', help: 'show a live table until interrupted' },
  },
  async run(flags, environment) {
    const tags = tagsOf(flags.texts('tag'))
    if (flags.text('role') !== '') {
      environment.out("Deprecation warning: 'Role' has been replaced with 'Tags'\n")
      tags.role = flags.text('role')
    }
    const filter = { tags, status: flags.text('status'), name: flags.text('name') }
    return withAgent(flags, environment, async (client) => {
      const poll = () => attempt('Error retrieving members', client.call('members-filtered', filter))
      if (flags.isSet('watch')) return watch(client, poll, flags, environment)
      const found = await poll()
      // An empty table is an empty line.
      environment.out(
        formatOf(flags) === 'json'
          ? `${asJson(found, environment)}\n`
          : `${asText(found, flags, environment)}\n`,
      )
      return 0
    })
  },
}

async function watch(
  client: RpcClient,
  poll: () => Promise<RpcMember[]>,
  flags: Flags,
  environment: CliEnvironment,
): Promise<number> {
  let isOver = false
  const release = environment.onInterrupt(() => {
    isOver = true
  })
  try {
    const view = environment.isTerminal ? await startLiveView(client, environment) : undefined
    while (!isOver) {
      const found = (await poll()).sort((a, b) => (a.name < b.name ? -1 : 1))
      environment.out((await view?.picture(found)) ?? `${asText(found, flags, environment)}\n`)
      await environment.sleep(REFRESH_INTERVAL_MS)
    }
    return 0
  } finally {
    release()
  }
}

/** Loaded when it is used, like commands. */
async function startLiveView(client: RpcClient, environment: CliEnvironment): Promise<LiveView> {
  const { LiveView } = await import('./watch.ts')
  return LiveView.start(client, environment)
}

function asText(found: readonly RpcMember[], flags: Flags, environment: CliEnvironment): string {
  const rows = found.map((member) => {
    const tags = Object.entries(member.tags).map(([name, value]) => `${name}=${value}`)
    const row = [member.name, hostPort(member), member.status, tags.join(',')]
    if (flags.isSet('detailed')) {
      row.push(`Protocol Version: ${member.delegateCur}`)
      row.push(`Available Protocol Range: [${member.delegateMin}, ${member.delegateMax}]`)
    }
    return row
  })
  return serfTable(rows, environment)
}

function asJson(found: readonly RpcMember[], environment: CliEnvironment): string {
  const members = found.map((member) => ({
    name: member.name,
    addr: hostPort(member),
    port: member.port,
    tags: Object.fromEntries(sortedByKey(Object.entries(member.tags))),
    status: member.status,
    protocol: { max: member.delegateMax, min: member.delegateMin, version: member.delegateCur },
  }))
  return shownJson({ members: members.length === 0 ? null : members }, environment)
}
