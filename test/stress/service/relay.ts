/** Follows concurrent traces from an HTTP route through three processes. */
import { eventually } from '../../support/eventually.ts'
import type { Fault } from './faults.ts'
import type { RelaySpan } from './tracing.ts'

const TRACES = 20

export const relay: Fault = async ({ sender, bystander, victim, tally }) => {
  const [a, b, c] = [sender.name, bystander.name, victim.name]
  // The last process sends a request to itself, whose handler publishes to the first.
  const path = [b, c, c, a]
  const expected = [
    ...[`SERVER ${a}`, `CLIENT ${a}`, `SERVER ${b}`, `CLIENT ${b}`, `SERVER ${c}`],
    ...[`CLIENT ${c}`, `SERVER ${c}`, `PRODUCER ${c}`, `CONSUMER ${a}`],
  ]
  const posts = Array.from({ length: TRACES }, () => sender.post<{ traceId: string }>('/relay', '', path))
  const traces = await Promise.all(posts).catch((error: unknown) => {
    tally.observe('relay', false, () => String(error))
    return []
  })
  const spans: RelaySpan[] = []
  await eventually('all spans have ended', async () => {
    for (const instance of [sender, bystander, victim]) spans.push(...(await instance.call('takeSpans')))
    return spans.length >= traces.length * expected.length
  })
  for (const { traceId } of traces) {
    const chain = chainOf(spans.filter((span) => span.traceId === traceId)).join(' > ')
    tally.measure('relay', chain === expected.join(' > '), chain)
  }
}

/** The steps from the root, each a child of the one before it. */
function chainOf(spans: readonly RelaySpan[], parent?: string): string[] {
  const child = spans.find((span) => span.parent === parent)
  return child === undefined ? [] : [child.step, ...chainOf(spans, child.id)]
}
