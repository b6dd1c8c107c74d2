/**
 * The recipes as a reader would run them: each program in its own process, joined by the
 * printed address.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { programFolder } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { startBystanders } from './examples/bystanders.ts'
import { Program, writeRecipes } from './programs.ts'

const folder = programFolder()

writeRecipes('recipes.md', folder)

describe('recipes', { skip: process.platform === 'win32' && 'the signals of Unix' }, () => {
  test('finds services by their tag, and drains them', async (t) => {
    const one = new Program(t, join(folder, 'service.mjs'), 'web-1')
    const seed = await one.address()
    await startBystanders(t, seed)
    const two = new Program(t, join(folder, 'service.mjs'), 'web-2', seed)
    const client = new Program(t, join(folder, 'client.mjs'), seed)
    await client.ends()
    assert.deepEqual(client.output.trim().split('\n').sort(), ['web-1', 'web-1', 'web-2', 'web-2'])
    await Promise.all([one.ends('SIGTERM'), two.ends('SIGTERM')])
  })

  test('reaches a host that lists the ports of several processes', async (t) => {
    const ports: number[] = []
    for (let i = 0; i < 2; i++) {
      const server = createServer((_request, response) => response.end('host')).listen(0, '127.0.0.1')
      t.after(() => server.close())
      await once(server, 'listening')
      ports.push((server.address() as AddressInfo).port)
    }
    const tags = { role: 'web', http: ports.join() }
    const host = await startMember(t, { nodeName: 'host', tags })
    const seed = `127.0.0.1:${host.localMember().port}`
    await new Program(t, join(folder, 'service.mjs'), 'web-1', seed).address()
    const client = new Program(t, join(folder, 'client.mjs'), seed)
    await client.ends()
    assert.deepEqual(client.output.trim().split('\n').sort(), ['host', 'host', 'web-1', 'web-1'])
  })
})
