/** The examples of the packed package, each started by its one command outside the checkout. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { io } from 'socket.io-client'
import { http, skip as withoutLinux } from '../integration/docs/examples/instances.ts'
import { eventually } from '../support/eventually.ts'
import { freshIp } from '../support/networks/addresses.ts'
import { killGroup } from '../support/processes/child-process.ts'
import { folderWithSocketIo, withoutRegistry } from './installations.ts'

const skip = withoutLinux || (await withoutRegistry())

/** Each check gets the URLs of the three instances, and their output so far. */
const CHECKS: Record<string, (t: TestContext, urls: string[], output: () => string) => Promise<unknown>> = {
  async chat(t, urls) {
    assert.match(await http('GET', urls[0].replace(/3001$/, '3000')), /<title>Folkmoot chat/)
    let online: unknown[] = []
    for (const url of urls) {
      const socket = io(url, { auth: { user: url }, transports: ['websocket'] })
      t.after(() => socket.close())
      socket.on('online', (users: unknown[]) => {
        online = users
      })
    }
    await eventually('three users', () => online.length === 3)
  },
  async cache(_, urls) {
    await http('PUT', `${urls[0]}/color?value=green`)
    assert.equal(await http('GET', `${urls[1]}/color`), 'green')
  },
  async rooms(_, urls) {
    await http('POST', `${urls[0]}/lobby?text=hello`)
    assert.deepEqual(JSON.parse(await http('GET', `${urls[1]}/lobby`)).messages, ['hello'])
  },
  async auction(_, urls) {
    assert.match(await http('GET', urls[0].replace(/3001$/, '3000')), /<title>Folkmoot auction/)
    const body = JSON.stringify({ item: 'A lamp', seconds: 600 })
    const { id } = JSON.parse(await http('POST', `${urls[0]}/auctions`, body))
    assert.equal(JSON.parse(await http('GET', `${urls[1]}/auctions/${id}`)).item, 'A lamp')
  },
  async stream(_, urls) {
    assert.match(await http('POST', `${urls[0].replace(/3001$/, '3000')}/answer`, 'hi'), /^event: done$/m)
  },
  job: (_, __, output) => eventually('a run', () => output().includes('runs the job')),
}

for (const [example, check] of Object.entries(CHECKS)) {
  test(`runs the example ${example}`, { skip }, async (t) => {
    const count = example === 'stream' ? 4 : 3
    const HOST = freshIp()
    const launcher = spawn(process.execPath, ['node_modules/folkmoot/docs/examples/run.mjs', example], {
      cwd: await folderWithSocketIo(t),
      env: { ...process.env, HOST },
      detached: true,
    })
    const end = () => killGroup(launcher)
    process.once('exit', end)
    t.after(end)
    let output = ''
    for (const stream of [launcher.stdout, launcher.stderr]) {
      stream.on('data', (text) => {
        output += text
      })
    }
    await eventually(
      () => `${count} instances in ${output}`,
      () => output.match(/is ready/g)?.length === count,
    )
    await check(
      t,
      [1, 2, 3].map((number) => `http://${HOST}:${3_000 + number}`),
      () => output,
    )
    launcher.kill('SIGINT')
    assert.deepEqual(await once(launcher, 'close'), [0, null], output)
    assert.equal(output.match(/exited with status 0/g)?.length, count, output)
  })
}
