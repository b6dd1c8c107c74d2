/** Several Folkmoot members in one process. `pack.ts` describes the arguments, the input and the output. */

import { createInterface } from 'node:readline'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { PackedCluster } from '../measured/packed.ts'

const FLUSH_INTERVAL_MS = 50
const PAYLOAD = 'x'.repeat(32)

const addresses = process.argv.slice(2)
const options: ClusterOptions = JSON.parse(process.env.PACK_OPTIONS ?? '{}')
const network =
  process.env.PACK_IS_CUTTABLE === 'true'
    ? new (await import('./cuttable-network.ts')).CuttableNetwork()
    : undefined
const members = new Map<string, Cluster>()
let output = ''

function report(kind: string, observer: string, subject: string): void {
  if (output === '') setTimeout(flush, FLUSH_INTERVAL_MS)
  output += `${kind} ${observer} ${subject} ${Date.now()}\n`
}

function flush(): void {
  process.stdout.write(output)
  output = ''
}

async function start(name: string, ip: string, tags: string): Promise<void> {
  // A transport that is an object runs on the main thread.
  const threads = addresses.length === 1 && network === undefined ? options.threads : 'none'
  const member = await PackedCluster.create({
    ...options,
    trustedNetwork: true,
    nodeName: name,
    bind: `${ip}:7946`,
    threads,
    transport: network?.transport(ip),
    tags: { ...JSON.parse(tags), ...options.tags },
  })
  for (const [type, kind] of [
    ['member-join', 'alive'],
    ['member-failed', 'failed'],
    ['member-leave', 'left'],
  ] as const) {
    member.on(type, (event) => {
      for (const subject of event.members) report(kind, name, subject.name)
    })
  }
  member.on('user-event', (event) => report('event', name, event.name))
  members.set(name, member)
}

async function leave(name: string): Promise<void> {
  const member = members.get(name)
  members.delete(name)
  // A leave that times out shows in the lists of the other members.
  await member?.leave().catch(() => undefined)
  await member?.shutdown()
}

async function stop(name: string): Promise<void> {
  const member = members.get(name)
  members.delete(name)
  await member?.shutdown()
}

for (const [name, ip, tags] of addresses.map((address) => address.split('@'))) await start(name, ip, tags)
report('ready', '-', '-')

for await (const line of createInterface({ input: process.stdin })) {
  const [order, name, argument, tags] = line.split(' ')
  const member = members.get(name)
  if (order === 'event') void member?.userEvent(argument, PAYLOAD)
  else if (order === 'start') void start(name, argument, tags).then(() => report('started', name, 'yes'))
  else if (order === 'leave') void leave(name)
  else if (order === 'stop') void stop(name)
  else if (order === 'cut') network?.cut(argument.split(','))
  else if (order === 'heal') network?.heal()
  else {
    void member?.join([argument]).then(
      () => report('joined', name, 'yes'),
      () => report('joined', name, 'no'),
    )
  }
}
process.exit(0)
