/** The OpenTelemetry SDK in a process of the service, and a route that passes a request along members. */
import { subscribe } from 'node:diagnostics_channel'
import { SpanKind, trace } from '@opentelemetry/api'
import { NodeTracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace-node'
import type { FastifyInstance } from 'fastify'
import type { Cluster, HandlerTrace, RequestTrace } from 'folkmoot'
import type { Tally } from './tally.ts'

const RELAY = 'relay'
const CALLER_HEADER = 'x-caller-span'
/** A relay waits as long as an order does. */
const PATIENT = { timeout: 120_000 }

export interface RelaySpan {
  traceId: string
  id: string
  parent: string | undefined
  /** The kind of the span, and the member that has recorded it. */
  step: string
}

/** The bursts of the faults are weighed without trace headers. */
const isTraced = (topic: string) => topic === RELAY || topic === 'orders' || topic.startsWith('room ')

/** Returns a function that takes the ended spans of `POST /relay`. */
export async function startTracing(
  library: string,
  cluster: Cluster,
  app: FastifyInstance,
  tally: Tally,
): Promise<() => RelaySpan[]> {
  const specifier =
    library === 'folkmoot' ? 'folkmoot/opentelemetry' : new URL('opentelemetry.js', library).href
  const entry: typeof import('folkmoot/opentelemetry') = await import(specifier)
  const { name } = cluster.localMember()
  const relaySpans: RelaySpan[] = []
  let latest: ReadableSpan | undefined
  const processor = {
    onStart(span: ReadableSpan) {
      latest = span
    },
    onEnd(span: ReadableSpan) {
      if (!span.name.endsWith(RELAY)) return
      const { traceId, spanId: id } = span.spanContext()
      const step = `${SpanKind[span.kind]} ${name}`
      relaySpans.push({ traceId, id, parent: span.parentSpanContext?.spanId, step })
    },
    forceFlush: async () => undefined,
    shutdown: async () => undefined,
  }
  new NodeTracerProvider({ spanProcessors: [processor] }).register()
  entry.registerTracing({ topicNames: true, ignoreTopic: (topic) => !isTraced(topic) })
  checkParents(() => latest, tally)

  const forward = async ([next, ...rest]: string[]): Promise<void> => {
    if (rest.length === 0) await cluster.publish(RELAY, [], { name: next })
    else await cluster.request(next, RELAY, rest, PATIENT)
  }
  cluster.subscribe(RELAY, (message) => (message.isRequest ? forward(message.json()) : undefined))
  app.post<{ Body: string[] }>('/relay', ({ body }) =>
    trace.getTracer('service').startActiveSpan('POST /relay', { kind: SpanKind.SERVER }, async (span) => {
      await forward(body).finally(() => span.end())
      return { traceId: span.spanContext().traceId }
    }),
  )
  return () => relaySpans.splice(0)
}

/**
 * Each sender names its span in a header of its own, so a receiver can judge its span even if the
 * sender is killed. These subscribers run right after those that have started the span.
 */
function checkParents(latest: () => ReadableSpan | undefined, tally: Tally): void {
  for (const name of ['request', 'publish']) {
    subscribe(`tracing:folkmoot:${name}:start`, (call) => {
      const { topic, headers } = call as RequestTrace
      if (isTraced(topic)) headers[CALLER_HEADER] = latest()?.spanContext().spanId
    })
  }
  subscribe('tracing:folkmoot:handler:start', (call) => {
    const { topic, source, headers } = (call as HandlerTrace).message
    if (!isTraced(topic)) return
    const parent = latest()?.parentSpanContext?.spanId
    const holds = parent !== undefined && parent === headers[CALLER_HEADER]
    tally.observe('spanParent', holds, () => `${topic} of ${source} has the parent ${parent}`)
  })
}
