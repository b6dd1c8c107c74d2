import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { registerTracing } from 'folkmoot/opentelemetry'
import { IN_MEMORY, Scene, sleep } from '../../simulator/objects/scene.ts'

const exporter = new InMemorySpanExporter()
const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
tracerProvider.register()

test('shows a repeated call as one call without its key, and the messages of holders not at all', async (t) => {
  t.after(registerTracing({ tracerProvider, topicNames: true }))
  const scene = await Scene.start(t, 2, (name) =>
    name === 'n1' ? {} : { ...IN_MEMORY, close: () => sleep(2_000) },
  )
  const [a, b] = scene.nodes
  await scene.expect(a, 1, ['secret'])
  exporter.reset()
  await scene.sim.start(1)
  const drained = b.cluster.drain()
  await scene.sim.advance(200)
  const sentBefore = await scene.metric('links.requests.sent')
  await scene.expect(a, 2, ['secret'])
  assert.ok((await scene.metric('links.requests.sent')) > sentBefore + 5)
  await scene.sim.settled(drained)
  const spans = exporter.getFinishedSpans()
  assert.deepEqual(
    spans.map(({ kind, name, status }) => [kind, name, status.code]),
    [SpanKind.SERVER, SpanKind.CLIENT].map((kind) => [
      kind,
      'folkmoot.objects/counters',
      SpanStatusCode.UNSET,
    ]),
  )
  const [server, client] = spans
  assert.equal(server.parentSpanContext?.spanId, client.spanContext().spanId)
  assert.ok(Object.values(client.attributes).includes('n3'))
  const metrics = await scene.sim.settled(b.cluster.metrics())
  assert.doesNotMatch(JSON.stringify([server.attributes, client.attributes, metrics]), /secret/)
})

test('makes the spans in the stream of an object children of its call', async (t) => {
  t.after(registerTracing({ tracerProvider, topicNames: true }))
  async function* handle(): AsyncGenerator<number> {
    for (const part of [1, 2]) {
      await sleep(10)
      tracerProvider.getTracer('test').startSpan('part').end()
      yield part
    }
  }
  const scene = await Scene.start(t, 2, (name) => (name === 'n1' ? {} : { ...IN_MEMORY, handle }))
  exporter.reset()
  const read = async (): Promise<void> => {
    for await (const _ of await scene.kind(scene.nodes[0]).request('방', '', { stream: true }));
  }
  await scene.sim.settled(read())
  const spans = exporter.getFinishedSpans()
  const server = spans.find(({ kind }) => kind === SpanKind.SERVER) ?? assert.fail('the call has no span')
  const { spanId } = server.spanContext()
  const parts = spans.slice(0, spans.indexOf(server)).filter(({ name }) => name === 'part')
  assert.deepEqual(
    parts.map(({ parentSpanContext }) => parentSpanContext?.spanId),
    [spanId, spanId],
  )
})
