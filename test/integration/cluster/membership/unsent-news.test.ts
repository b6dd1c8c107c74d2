/** With a full neighbor table, the kernel rejects packets to new addresses. Direct news treats them as lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cluster, MemoryNetwork, type Transport } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'

const OTHERS = 34

test('repeats the tags and the leave of a member whose packets cannot be sent at first', async (t) => {
  const network = new MemoryNetwork()
  const start = (ip: string, transport: Transport = network.transport(ip)) =>
    tolerantMember(t, { nodeName: ip, bind: `${ip}:7946`, threads: 'none', transport })
  const ips = Array.from({ length: OTHERS }, (_, index) => `127.0.1.${index + 1}`)
  /** To each of these addresses, the next packet with this text fails. Other pings can come first. */
  let failing = { ips: new Set<string>(), text: '' }
  const inner = network.transport('127.0.2.1')
  const subject = await start('127.0.2.1', {
    ...inner,
    packets(events) {
      const packets = inner.packets(events)
      return {
        bind: (ip, port) => packets.bind(ip, port),
        close: () => packets.close(),
        send(packet, ip, port, seqNo) {
          const fails = Buffer.from(packet).includes(failing.text) && failing.ips.delete(ip)
          if (!fails) return packets.send(packet, ip, port, seqNo)
          setImmediate(() => events.unsent(seqNo, Object.assign(new Error('send'), { code: 'ENOBUFS' })))
        },
      }
    },
  })
  const others: Cluster[] = []
  for (const ip of ips) {
    const member = await start(ip)
    await member.join(['127.0.2.1:7946'])
    others.push(member)
  }
  await Promise.all([subject, ...others].map((member) => member.waitFor({}, OTHERS + 1)))
  const failed: string[] = []
  for (const member of others)
    member.on('member-failed', ({ members }) => void failed.push(...members.map(({ name }) => name)))
  const seen = () => others.map((member) => member.member('127.0.2.1'))

  failing = { ips: new Set(ips), text: 'ready' }
  await subject.setTags({ state: 'ready' })
  await eventually('the tags', () => seen().every((member) => member?.tags.state === 'ready'))
  await eventually('all acks', async () => (await subject.stats()).detector['news.acked'] >= OTHERS)
  assert.deepEqual([...failing.ips], [])

  // Only a leave intent has this field.
  failing = { ips: new Set(ips), text: 'Prune' }
  await subject.leave()
  await eventually('the leave', () => seen().every((member) => member?.status === 'left'))
  assert.deepEqual([...failing.ips], [])
  assert.deepEqual(failed, [])
})
