/** Several Folkmoot members in one process. `pack.ts` describes the arguments, the input and the output. */
import { createInterface } from 'node:readline'
import type { Cluster } from 'folkmoot'
import { PackedCluster } from '../members/packed.ts'

const FLUSH_INTERVAL_MS = 50
const PAYLOAD = 'x'.repeat(32)

const addresses = process.argv.slice(2)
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

for (const [name, ip] of addresses.map((address) => address.split('@'))) {
  const threads = addresses.length === 1 ? 'per-actor' : 'none'
  const member = await PackedCluster.create({ nodeName: name, bind: `${ip}:7946`, threads })
  for (const [type, kind] of [
    ['member-join', 'alive'],
    ['member-failed', 'failed'],
  ] as const) {
    member.on(type, (event) => {
      for (const subject of event.members) report(kind, name, subject.name)
    })
  }
  member.on('user-event', (event) => report('event', name, event.name))
  members.set(name, member)
}
report('ready', '-', '-')

for await (const line of createInterface({ input: process.stdin })) {
  const [order, name, argument] = line.split(' ')
  const member = members.get(name)
  if (order === 'event') void member?.userEvent(argument, PAYLOAD)
  else {
    void member?.join([argument]).then(
      () => report('joined', name, 'yes'),
      () => report('joined', name, 'no'),
    )
  }
}
process.exit(0)
