/** Accepted sockets read into a shared buffer where the runtime allows that, and emit `data` elsewhere. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { test } from 'node:test'
import { readInto } from '../../../workers/main-thread/direct-listener.ts'

for (const path of ['onread', 'data'])
  test(`reads an accepted socket through ${path}`, async (t) => {
    const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    connect((server.address() as AddressInfo).port, '127.0.0.1').end('x')
    const [accepted] = await once(server, 'connection')
    if (path === 'data') accepted._handle.useUserBuffer = undefined
    const buffer = Buffer.alloc(16)
    const reads: string[] = []
    const callback = (length: number) => reads.push(`onread ${buffer.subarray(0, length)}`) > 0
    const socket = readInto(accepted, { buffer, callback })
    t.after(() => socket.destroy())
    socket.on('data', (bytes) => reads.push(`data ${bytes}`))
    await once(socket, 'end')
    assert.deepEqual(reads, [`${path} x`])
  })
