/** The rule about user events must report each kind of violation, and excuse only its exceptions. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { type EventRecord, EventRule, type Observation } from '../../../support/simulated/event-rule.ts'

/** A history of observations, one millisecond apart. The process `a2` runs the member `a`. */
class History {
  readonly records: EventRecord[] = []

  constructor(...joined: string[]) {
    for (const process of joined) this.start(process).add(process, { type: 'joined' })
  }

  add(process: string, observation: Observation): this {
    this.records.push({ ...observation, process, at: this.records.length })
    return this
  }

  start(process: string): this {
    return this.add(process, { type: 'started', name: process[0] })
  }

  /** Each character is an event, which is accepted and delivered locally. */
  send(process: string, events: string): this {
    for (const event of events)
      this.add(process, { type: 'sent', event }).add(process, { type: 'accepted', event }).get(process, event)
    return this
  }

  get(process: string, events: string): this {
    for (const event of events) this.add(process, { type: 'delivered', event })
    return this
  }

  lose(process: string, source: string, count: number): this {
    return this.add(process, { type: 'lost', source, count })
  }

  exit(process: string, isFlushed = false): this {
    return this.add(process, { type: 'exited', isFlushed })
  }
}

function judge(records: readonly EventRecord[]): string[] {
  const rule = new EventRule()
  for (const record of records) rule.add(record)
  return rule.violations().map(({ kind, process }) => `${process} ${kind}`)
}

const sent = (events = '123') => new History('a', 'b').send('a', events)
const three = () => new History('a', 'b', 'c').send('a', '123')
const newcomer = () =>
  new History('a').start('b').send('a', '12').add('b', { type: 'joined' }).send('a', '345')
const restarted = () => sent('12').exit('a', true).start('a2').send('a2', '34')

const CASES: [title: string, history: History, ...violations: string[]][] = [
  ['all events in order', sent().get('b', '123')],
  ['no event', sent(), 'b missing'],
  ['no first event', sent().get('b', '23'), 'b missing'],
  ['a gap', sent().get('b', '13'), 'b missing'],
  ['no last event', sent().get('b', '12'), 'b missing'],
  ['a duplicate', sent().get('b', '1223'), 'b duplicate'],
  ['swapped events', sent().get('b', '132'), 'b reordered'],
  ['a reported gap', sent().get('b', '1').lose('b', 'a', 1).get('b', '3')],
  ['reported last events', sent().get('b', '1').lose('b', 'a', 2)],
  ['a count that is too low', sent().lose('b', 'a', 1).get('b', '3'), 'b missing'],
  ['a count that is too high', sent().lose('b', 'a', 3).get('b', '3'), 'b overcounted'],
  ['a report after the next event', sent().get('b', '13').lose('b', 'a', 1), 'b missing'],
  ['a report about another member', sent('1').lose('b', 'c', 1), 'b missing', 'b overcounted'],
  ['a delivery of a reported event', sent('1').lose('b', 'a', 1).get('b', '1'), 'b overcounted'],
  ['a wrong source', sent('1').add('b', { type: 'delivered', event: '1', source: 'c' }), 'b misattributed'],
  ['an event of a Serf agent', sent('1').get('b', 'x1')],
  ['a newcomer without the old events', newcomer().get('b', '345')],
  ['a newcomer with old events in any order', newcomer().get('b', '32415')],
  ['a newcomer with an old event twice', newcomer().get('b', '11345'), 'b duplicate'],
  ['a newcomer without its first event', newcomer().get('b', '45'), 'b missing'],
  ['a report of old events, and a later gap', newcomer().lose('b', 'a', 2).get('b', '35'), 'b missing'],
  ['a sender that is still joining', new History('b').start('a').send('a', '1'), 'b missing'],
  ['a receiver that is not listed yet', new History('a').start('b').send('a', '1')],
  [
    'a receiver that is listed, and has not joined yet',
    new History('a').start('b').add('a', { type: 'listed', other: 'b' }).send('a', '1'),
    'b missing',
  ],
  ['a receiver that has exited', sent().get('b', '2').exit('b')],
  ['a duplicate before the receiver has exited', sent().get('b', '11').exit('b'), 'b duplicate'],
  ['an exited sender that no member has heard', three().exit('a')],
  ['an exited sender that one member has heard', three().get('c', '1').exit('a'), 'b missing'],
  ['the unheard last event of an exited sender', three().get('b', '12').get('c', '12').exit('a')],
  ['a gap in the events of an exited sender', sent().get('b', '13').exit('a'), 'b missing'],
  ['an exited sender that only exited members have heard', three().get('c', '123').exit('a').exit('c')],
  ['an unheard event before shutdown()', sent('1').exit('a', true), 'b missing'],
  ['two processes of a member in any order', restarted().get('b', '3142')],
  ['one report for two processes of a member', restarted().lose('b', 'a', 3).get('b', '4')],
  ['one report that is too low for two processes', restarted().lose('b', 'a', 2).get('b', '4'), 'b missing'],
  [
    'a rejected call',
    sent('').add('a', { type: 'sent', event: '1' }).add('a', { type: 'rejected', event: '1' }),
  ],
  ['a pending call', sent('').add('a', { type: 'sent', event: '1' }), 'a unsettled'],
  [
    'a sender without its own event',
    sent('').add('a', { type: 'sent', event: '1' }).add('a', { type: 'accepted', event: '1' }).get('b', '1'),
    'a missing',
  ],
]

for (const [title, { records }, ...violations] of CASES) {
  test(`${violations.length === 0 ? 'accepts' : 'rejects'} ${title}`, () => {
    assert.deepEqual(judge(records), violations)
    // Real processes report one after the other, as JSON.
    const byProcess = records.toSorted((one, other) => other.process.localeCompare(one.process))
    assert.deepEqual(judge(JSON.parse(JSON.stringify(byProcess))), violations)
  })
}

test('throws if two events have the same ID', () => {
  assert.throws(() => judge(sent('11').records), /not unique/)
})

test('imports nothing', () => {
  const extension = import.meta.url.slice(-2)
  const file = new URL(`../../../support/simulated/event-rule.${extension}`, import.meta.url)
  assert.doesNotMatch(readFileSync(file, 'utf8'), /^import /m)
})
