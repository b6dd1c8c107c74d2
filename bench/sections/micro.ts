/**
 * Microbenchmarks of frequently used code with tinybench: the codec, the framing of packets,
 * tables, and the parts between them and the application.
 */
import { randomFillSync } from 'node:crypto'
import { Bench } from 'tinybench'
import { BroadcastQueue } from '../../src/gossip/broadcast/broadcast-queue.ts'
import { MemberTable } from '../../src/gossip/table/member-table.ts'
import { Counters } from '../../src/util/counters.ts'
import { SeededRandom } from '../../src/util/random.ts'
import type { Framing } from '../../src/wire/framing/framing.ts'
import { Keyring } from '../../src/wire/framing/keyring.ts'
import { PacketReader, writePacket } from '../../src/wire/framing/packet.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { utf8 } from '../../test/support/text.ts'
import { claims, compression, probes, serf } from './micro-codec.ts'
import { buffers, listeners, mail, mirrors } from './micro-members.ts'

/**
 * The framing of a ping and of a full gossip packet. In an encrypted cluster every ack is
 * encrypted.
 */
function framing(bench: Bench): void {
  const fill = (target: Uint8Array) => void randomFillSync(target)
  const ping = fillWith(120)
  const packet = fillWith(1_300)
  for (const [name, size] of [
    ['AES-128', 16],
    ['AES-256', 32],
  ] as const) {
    const keyring = new Keyring([fillWith(size)], fill)
    const encrypted: Framing = {
      compression: false,
      label: new Uint8Array(0),
      encryption: { keyring, version: 1, verifyIncoming: true, verifyOutgoing: true },
    }
    bench.add(`encrypt a packet of 120 bytes, ${name}`, () => writePacket(ping, 'plain', encrypted))
    bench.add(`encrypt a packet of 1,300 bytes, ${name}, checksum`, () =>
      writePacket(packet, 'crc', encrypted),
    )
    const packetReader = new PacketReader(encrypted, new Counters(), () => undefined)
    const sealed = writePacket(ping, 'plain', encrypted)
    bench.add(`decrypt a packet of 120 bytes, ${name}`, () => packetReader.read(sealed))
  }
  const keyring = new Keyring([fillWith(16), fillWith(16), fillWith(16)], fill)
  const junk = fillWith(120)
  junk[0] = 1
  bench.add('reject 120 random bytes, three keys', () => keyring.open(junk, new Uint8Array(0)))
  const plain: Framing = { compression: false, label: new Uint8Array(0) }
  bench.add('frame a plain packet of 120 bytes', () => writePacket(ping, 'plain', plain))
  bench.add('frame a packet of 120 bytes, label and checksum', () =>
    writePacket(ping, 'crc', { ...plain, label: utf8('east') }),
  )
}

/** Random bytes, which cannot be compressed. */
function fillWith(length: number): Uint8Array {
  const some = new Uint8Array(length)
  randomFillSync(some)
  return some
}

function tables(bench: Bench): void {
  for (const depth of [10, 1_000, 100_000]) {
    const queue = new BroadcastQueue()
    for (let i = 0; i < depth; i++) queue.add(new Uint8Array(60 + (i % 40)), -1, depth)
    const message = new Uint8Array(80)
    bench.add(`broadcast queue of ${depth}: add`, () => queue.add(message, -1, depth))
    bench.add(`broadcast queue of ${depth}: fill a packet`, () => queue.take(1_390, 2, 1e9, () => undefined))
  }
  const table = new MemberTable(new SeededRandom(1))
  const names = Array.from({ length: 100_000 }, (_, i) => utf8(`member-${i}`))
  for (const name of names) table.add(name, 0, name.length)
  bench.add('100,000 members added to a table', () => {
    const fresh = new MemberTable(new SeededRandom(1))
    for (const name of names) fresh.add(name, 0, name.length)
  })
  bench.add('100,000 broadcasts about members, each replaced once', () => {
    const fresh = new BroadcastQueue()
    for (let i = 0; i < 200_000; i++) fresh.add(names[i % names.length], i % names.length, 1e9)
  })
  let next = 0
  bench.add('find one of 100,000 members', () => {
    next = (next + 7_919) % names.length
    return table.find(names[next], 0, names[next].length)
  })
}

export async function run({ size }: Context): Promise<SectionResult> {
  const isQuick = size === 'quick'
  const [time, warmupTime, iterations] = isQuick ? [20, 5, 8] : [150, 50, 16]
  const bench = new Bench({ time, warmupTime, iterations, warmupIterations: 4, throws: true })
  claims(bench)
  probes(bench)
  serf(bench)
  compression(bench)
  framing(bench)
  tables(bench)
  buffers(bench)
  mirrors(bench)
  listeners(bench)
  const end = mail(bench)
  await bench.run()
  await end()
  const rows = bench.tasks.flatMap(({ name, result }) =>
    'latency' in result
      ? [{ task: name, 'median ns': result.latency.p50 * 1e6, 'p99 ns': result.latency.p99 * 1e6 }]
      : [],
  )
  return {
    title: 'Microbenchmarks',
    method:
      'tinybench times single calls of the codec, the packet framing, the member table and the delivery of events.',
    tables: [
      { title: 'Microbenchmarks', rows, note: 'Each time includes some tens of nanoseconds for the clock.' },
    ],
    plots: [],
    summary: rows
      .filter(({ task }) => task === 'read alive')
      .map((row) => ({ measurement: 'decode an alive message, ns', Folkmoot: row['median ns'] })),
  }
}
