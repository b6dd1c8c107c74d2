/** Handlers run at most once, in the order of each sending process and topic, and with the headers that were sent. */
import { ECHO } from '../history.ts'
import { Finding } from './finding.ts'
import type { Timeline } from './timeline.ts'

export function noDuplicate({ lives }: Timeline): Finding {
  const finding = new Finding()
  const handled = new Map<string, Set<number>>()
  for (const life of lives) {
    // Each process of a share gets a message. Otherwise, a successor must not get it again.
    const receiver = life.isShared ? life.label : life.member
    for (const { topic, from, number, at } of life.all('handle')) {
      const stream = `${from} ${topic} ${topic === ECHO ? '' : receiver}`
      const numbers = handled.get(stream) ?? new Set()
      finding.observe(!numbers.has(number), at, () => `${life.label} got ${topic} ${number} of ${from} again`)
      handled.set(stream, numbers.add(number))
    }
  }
  return finding
}

export function noDisorder({ lives }: Timeline): Finding {
  const finding = new Finding()
  for (const life of lives) {
    const latest = new Map<string, number>()
    for (const { topic, from, number, at, isRepeatable } of life.all('handle')) {
      if (isRepeatable) continue
      const stream = `${from} ${topic}`
      const before = latest.get(stream) ?? 0
      finding.observe(
        number >= before,
        at,
        () => `${life.label} got ${topic} ${number} of ${from} after ${before}`,
      )
      latest.set(stream, number)
    }
  }
  return finding
}

export function noDamage({ lives }: Timeline): Finding {
  const finding = new Finding()
  for (const life of lives) {
    finding.observed += life.all('handle').length
    for (const { topic, from, number, at } of life.all('damaged'))
      finding.violations.push({
        at,
        text: `${life.label} got ${topic} ${number} of ${from} with other headers`,
      })
  }
  return finding
}
