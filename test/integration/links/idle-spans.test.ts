/** What the modules of the package send by themselves causes no spans. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { registerTracing } from 'folkmoot/opentelemetry'
import { presence } from 'folkmoot/presence'
import { simulate } from 'folkmoot/simulator'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'

test('an idle cluster with presence and Socket.IO has no spans, and a request has two', async (t) => {
  const exporter = new InMemorySpanExporter()
  const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
  t.after(registerTracing({ tracerProvider, topicNames: true }))
  const opened: Promise<unknown>[] = []
  const sim = await simulate({
    nodes: 3,
    program(cluster) {
      cluster.subscribe('price', () => 7)
      opened.push(
        presence(cluster, 'online').then((online) => online.add('ada', null)),
        createAdapter(cluster).then((adapter) => new Server({ adapter })),
      )
    },
  })
  t.after(() => sim.end())
  await sim.settled(Promise.all(opened))
  await sim.advance('10s')
  exporter.reset()
  await sim.advance('5m')
  await sim.settled(sim.nodes[0].cluster.request('n2', 'price'))
  assert.deepEqual(
    exporter.getFinishedSpans().map(({ name }) => name),
    ['price', 'price'],
  )
})
