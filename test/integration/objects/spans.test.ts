import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { registerTracing } from 'folkmoot/opentelemetry'
import { IN_MEMORY, Scene, sleep } from '../../simulator/objects/scene.ts'

test('shows a repeated call as one call without its key, and the messages of holders not at all', async (t) => {
  const exporter = new InMemorySpanExporter()
  const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
  tracerProvider.register()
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
