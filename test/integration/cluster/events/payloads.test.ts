/** `text()` and `json()` of what members send, through the public API. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import { Cluster, PayloadUnreadable, type UserEvent } from 'folkmoot'

async function lone(): Promise<Cluster> {
  return Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
}

function nextEvent(cluster: Cluster): Promise<UserEvent> {
  return new Promise((resolve) => cluster.once('user-event', resolve))
}

test('reads events, queries and answers as text and as JSON', async (t) => {
  const cluster = await lone()
  t.after(() => cluster.shutdown())
  const next = nextEvent(cluster)
  await cluster.userEvent('deploy', '{"version":"1.2.3 ✓"}')
  const event = await next
  assert.equal(event.text(), '{"version":"1.2.3 ✓"}')
  assert.deepEqual(event.json(), { version: '1.2.3 ✓' })
  cluster.on('query', (query) => query.respond(JSON.stringify([query.text(), query.json()])))
  const { answers } = await cluster.query('load', '5').finished
  assert.deepEqual(
    answers.map((answer) => [answer.from, answer.json(), answer.text()]),
    [['one', ['5', 5], '["5",5]']],
  )
})

test('names the event whose payload is not text or not JSON', async (t) => {
  const cluster = await lone()
  t.after(() => cluster.shutdown())
  const errorsFor = async (payload?: Uint8Array | string) => {
    const next = nextEvent(cluster)
    await cluster.userEvent('deploy', payload)
    const event = await next
    return [() => event.text(), () => event.json()].map((read) => {
      try {
        read()
        return ''
      } catch (error) {
        assert.ok(error instanceof PayloadUnreadable)
        return `${error.code} ${error.message}`
      }
    })
  }
  const code = 'ERR_PAYLOAD_UNREADABLE the payload of user event deploy is not'
  assert.deepEqual(await errorsFor(), ['', `${code} JSON: it is empty`])
  assert.deepEqual(await errorsFor(Uint8Array.of(255)), [`${code} text in UTF-8`, `${code} text in UTF-8`])
  const [text, json] = await errorsFor('{"a":')
  assert.equal(text, '')
  assert.match(json, /is not JSON: Unexpected end of JSON input$/)
})

test('emits events that can be cloned and posted to a worker', async (t) => {
  const cluster = await lone()
  t.after(() => cluster.shutdown())
  const next = nextEvent(cluster)
  const { lamportTime } = await cluster.userEvent('deploy', 'x')
  const event = await next
  const { port1, port2 } = new MessageChannel()
  port1.postMessage(event)
  const posted: unknown = receiveMessageOnPort(port2)?.message
  port1.close()
  const fields = {
    type: 'user-event',
    name: 'deploy',
    payload: Uint8Array.of(120),
    lamportTime,
    coalesce: false,
    source: 'one',
  }
  assert.deepEqual(posted, fields)
  assert.deepEqual({ ...event }, fields)
})
