/** `monitor`: log lines and events of an agent as they happen. */

import { UsageError } from '../../agent/go/flags.ts'
import { goBytes, goNumber, goQuoted, sortedByKey } from '../../agent/go/text.ts'
import type { RpcClient } from '../../agent/rpc/client.ts'
import type { RpcMember, StreamRecord } from '../../agent/rpc/records.ts'
import { messageOf } from '../../util/error-text.ts'
import {
  attempt,
  type CliEnvironment,
  type Command,
  FORMAT_FLAG,
  formatOf,
  RPC_FLAGS,
  withAgent,
} from '../command.ts'
import { shown, shownJsonLine } from '../printable.ts'

const ENDED_MESSAGE =
  '\nRemote side ended the monitor! This usually means that the\nremote side has exited or crashed.\n'

export const monitor: Command = {
  summary: 'Stream the log of an agent',
  usage: 'monitor [options]',
  about: 'Shows log lines and events of a running agent until interrupted.',
  examples: ['monitor -log-level=DEBUG'],
  flags: {
    ...RPC_FLAGS,
    format: FORMAT_FLAG,
    'log-level': {
      kind: 'text',
      help: 'minimum log level: TRACE, DEBUG, INFO (default), WARN or ERR',
    },
  },
  run: (flags, environment) =>
    withAgent(flags, environment, (client) =>
      follow(client, flags.text('log-level', 'INFO'), formatOf(flags), environment),
    ),
}

async function follow(
  client: RpcClient,
  level: string,
  format: 'text' | 'json',
  environment: CliEnvironment,
): Promise<number> {
  const events = await attempt('Error starting stream', client.stream('*'))
  const logs = await client.monitor(level).catch((error: unknown) => {
    throw new UsageError(`Error starting monitor: ${messageOf(error)}`)
  })
  let isInterrupted = false
  const release = environment.onInterrupt(() => {
    isInterrupted = true
    void client
      .stop(logs.seq)
      .then(() => client.stop(events.seq))
      .catch(() => undefined)
      .then(() => client.close())
  })
  const showLogs = async () => {
    for await (const line of logs.pushed)
      environment.out(
        `${format === 'json' ? shownJsonLine({ log: line }, environment) : shownLine(line, environment)}\n`,
      )
  }
  const showEvents = async () => {
    for await (const record of events.pushed)
      environment.out(format === 'json' ? `${shownJsonLine(plain(record), environment)}\n` : asText(record))
  }
  await Promise.all([showLogs(), showEvents()])
  release()
  if (isInterrupted) return 0
  environment.out(ENDED_MESSAGE)
  return 1
}

/** A log line, which can contain names and payloads of other members. Tabs are kept. */
function shownLine(line: string, environment: CliEnvironment): string {
  return line
    .split('\t')
    .map((part) => shown(part, environment))
    .join('\t')
}

/** A record as Serf prints it: Go's `%#v` of each field. */
function asText(record: StreamRecord): string {
  const fields: [string, string][] = [['Event', goQuoted(record.event)]]
  if ('members' in record)
    fields.push(['Members', `[]interface {}{${record.members.map(memberText).join(', ')}}`])
  else {
    fields.push(['LTime', goNumber(record.lTime)], ['Name', goQuoted(record.name)])
    fields.push(['Payload', record.payload === null ? '<nil>' : goBytes(record.payload, 'top')])
    if ('coalesce' in record) fields.push(['Coalesce', String(record.coalesce)])
    if ('id' in record) fields.push(['ID', goNumber(record.id)])
  }
  return `Event Info:\n${fields.map(([name, value]) => `\t${name}: ${value}\n`).join('')}`
}

function memberText(member: RpcMember): string {
  const tags = sortedByKey(Object.entries(member.tags)).map(
    ([name, value]) => `${goQuoted(name)}:${goQuoted(value)}`,
  )
  const fields: [string, string][] = [
    ['Addr', goBytes(member.addr, 'inside')],
    ['DelegateCur', goNumber(member.delegateCur)],
    ['DelegateMax', goNumber(member.delegateMax)],
    ['DelegateMin', goNumber(member.delegateMin)],
    ['Name', goQuoted(member.name)],
    ['Port', goNumber(member.port)],
    ['ProtocolCur', goNumber(member.protocolCur)],
    ['ProtocolMax', goNumber(member.protocolMax)],
    ['ProtocolMin', goNumber(member.protocolMin)],
    ['Status', goQuoted(member.status)],
    ['Tags', `map[interface {}]interface {}{${tags.join(', ')}}`],
  ]
  return `map[interface {}]interface {}{${fields.map(([name, value]) => `"${name}":${value}`).join(', ')}}`
}

/** A record for JSON. Payloads are in base64, since they need not be text. */
function plain(record: StreamRecord): unknown {
  const asText = (_key: string, value: unknown) => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
    return typeof value === 'bigint' ? value.toString() : value
  }
  return JSON.parse(JSON.stringify(record, asText))
}
