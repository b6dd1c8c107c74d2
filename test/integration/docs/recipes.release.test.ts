/**
 * The recipes as a reader would run them: each program in its own process, joined by the
 * printed address.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { startBystanders } from './examples/bystanders.ts'
import { blocksOf } from './pages.ts'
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

  test('the tutorial prints what it shows', {
    skip: process.platform !== 'linux' && 'needs 127.0.0.0/8',
  }, async (t) => {
    // Its ports are fixed, so it gets an address of its own.
    const ip = freshIp()
    const blocks = blocksOf(join('docs', 'guide', 'getting-started.md'))
    const steps = blocks.filter(({ info }) => info === 'js recipe').map(({ code }) => code)
    writeFileSync(join(folder, 'visits.mjs'), steps.join('').replaceAll('127.0.0.1', ip))
    const shown = blocks.filter(({ info }) => info === 'text').map(({ code }) => code.trim())
    const [first, second] = shown[0].split('\n').map((line) => new RegExp(`^${line}$`, 'm'))
    const get = async (url: string) => (await fetch(`http://${url.replace('127.0.0.1', ip)}`)).text()
    const listens = (port: number) =>
      eventually('it listens', () =>
        get(`${ip}:${port}/online`).then(
          (text) => text.startsWith('['),
          () => false,
        ),
      )

    const one = new Program(t, join(folder, 'visits.mjs'), '1')
    await one.prints(first)
    await startBystanders(t, `${ip}:7951`)
    const two = new Program(t, join(folder, 'visits.mjs'), '2')
    await two.prints(second)
    await Promise.all([listens(3001), listens(3002)])
    for (const { code, output } of blocks.filter(({ info }) => info === 'sh')) {
      const responses = output?.split(/(?<=\n)/) ?? []
      for (const [i, [, url]] of [...code.matchAll(/^curl (.*)$/gm)].entries()) {
        // A person types more slowly than presence spreads.
        if (url.endsWith('/online')) await eventually(url, async () => (await get(url)) === responses[i])
        else assert.equal(await get(url), responses[i], url)
      }
    }
    await Promise.all([one.prints(/reset by ada/), two.prints(/reset by ada/)])
    await two.ends('SIGINT')
    await one.prints(new RegExp(shown[shown.length - 1]))
    await eventually('bob is gone', async () => (await get(`${ip}:3001/online`)) === '["ada"]\n')
    await one.ends('SIGINT')
  })
})
