import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'

const EVENTS = 5_000

test("delivers every event of a loop that awaits each call, with threads: 'none'", async (t) => {
  const [sender, receiver] = [
    await tolerantMember(t, { nodeName: 'sender' }),
    await tolerantMember(t, { nodeName: 'receiver' }),
  ]
  const received: number[] = []
  let lost = 0
  receiver.on('user-event', (event) => received.push(Number(event.text())))
  receiver.on('events-lost', ({ count }) => {
    lost += count
  })
  await sender.join([`127.0.0.1:${receiver.localMember().port}`])
  for (let i = 0; i < EVENTS; i++) await sender.userEvent('count', String(i))
  assert.ok(received.length > 0, 'the loop has blocked the event loop')
  await eventually('all events', () => received.length + lost >= EVENTS)
  assert.deepEqual(
    received,
    Array.from({ length: EVENTS }, (_, i) => i),
  )
})
