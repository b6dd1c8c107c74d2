/**
 * The recipes as a reader would run them: each program in its own process, joined by the
 * printed address.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../helpers/eventually.ts'
import { programFolder } from '../helpers/local.ts'
import { startMember } from '../helpers/members.ts'
import { blocksOf } from './pages.ts'

const folder = programFolder()

const recipes = blocksOf(join('docs', 'guide', 'recipes.md')).filter(({ info }) => info === 'js recipe')
for (const { code } of recipes) {
  const [, name] = /^\/\/ (\S+\.mjs)\n/.exec(code) ?? []
  assert.ok(name, 'each recipe begins with the name of its file')
  writeFileSync(join(folder, name), code)
}

class Program {
  readonly child: ChildProcess
  output = ''

  constructor(t: { after(end: () => void): void }, file: string, ...args: string[]) {
    this.child = spawn(process.execPath, [join(folder, file), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
    t.after(() => {
      this.child.kill('SIGKILL')
    })
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text
      })
  }

  prints(pattern: RegExp): Promise<RegExpExecArray> {
    const found = () => pattern.exec(this.output) ?? undefined
    return eventually(() => `${pattern} in ${this.output}`, found, { within: 60_000, every: 50 })
  }

  async address(): Promise<string> {
    return (await this.prints(/127\.0\.0\.1:\d+/))[0]
  }

  async ends(signal?: NodeJS.Signals): Promise<void> {
    const ended = once(this.child, 'exit')
    if (signal !== undefined) this.child.kill(signal)
    if (this.child.exitCode === null) await ended
    assert.equal(this.child.exitCode, 0, this.output)
  }
}

describe('recipes', { skip: process.platform === 'win32' && 'the signals of Unix' }, () => {
  test('finds services by their tag, and drains them', async (t) => {
    const one = new Program(t, 'service.mjs', 'web-1')
    const seed = await one.address()
    const two = new Program(t, 'service.mjs', 'web-2', seed)
    const client = new Program(t, 'client.mjs', seed)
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
    await new Program(t, 'service.mjs', 'web-1', seed).address()
    const client = new Program(t, 'client.mjs', seed)
    await client.ends()
    assert.deepEqual(client.output.trim().split('\n').sort(), ['host', 'host', 'web-1', 'web-1'])
  })

  test('brings the configuration to members that start later', async (t) => {
    const one = new Program(t, 'config.mjs', 'a')
    await one.prints(/a has version 1/)
    const two = new Program(t, 'config.mjs', 'b', await one.address())
    await two.prints(/b has version 1/)
    await Promise.all([one.ends('SIGTERM'), two.ends('SIGTERM')])
  })
})
