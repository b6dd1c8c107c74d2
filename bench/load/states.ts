import { createServer } from 'node:net'
import { StreamReader } from '../../src/wire/framing/stream-reader.ts'
import { Claim, readPushPullNode } from '../../src/wire/messages/claim.ts'
import { Reader } from '../../src/wire/msgpack/reader.ts'
import { respondingSocket } from '../../test/support/fake-members.ts'
import { type Hosts, stateWith } from '../../test/support/messages.ts'
import type { ServeReport } from './process.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }

export async function serve(members: number, hosts: Hosts): Promise<ServeReport> {
  const server = createServer({ allowHalfOpen: true })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('no port')
  const { port } = address
  const state = stateWith(members, port, hosts)
  await respondingSocket('127.0.0.1', port)
  let newcomer = new Uint8Array(0)
  server.on('connection', (socket) => {
    const streamReader = new StreamReader(FRAMING, 'opener')
    let isAnswered = false
    socket.on('data', (chunk) => {
      if (isAnswered) return
      streamReader.push(chunk)
      // A long state comes from a member that has joined before. It is not read to its end.
      const step = streamReader.received < SMALL ? streamReader.step() : undefined
      if (step?.kind === 'more') return
      isAnswered = true
      if (step?.kind === 'push-pull') newcomer = firstIn(step.bytes, step.nodesStart)
      socket.end(state(newcomer))
    })
    socket.on('error', () => socket.destroy())
  })
  return { type: 'serving', port, bytes: state(newcomer).length }
}

/** The longest state that is read. That of a member without others has a few hundred bytes. */
const SMALL = 16_384

/** The first member of a state, which is its sender if that was alone. */
function firstIn(state: Uint8Array, nodesStart: number): Uint8Array<ArrayBuffer> {
  const reader = new Reader().reset(state, nodesStart)
  return readPushPullNode(new Claim(), reader)
    ? Uint8Array.from(state.subarray(nodesStart, reader.at))
    : new Uint8Array(0)
}
