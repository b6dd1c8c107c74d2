/**
 * The clients of Serf on npm, `serf-rpc` and `node-serf`: they get the same answers from this
 * agent as from Serf's.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { run as runProgram, withoutRegistry } from '../../package/installations.ts'
import { temporaryFolder } from '../../support/local.ts'
import { type Program, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'

/** Prints each answer on one line. Both clients use callbacks and the records of the protocol. */
const COMMON = `
const [host, port] = process.argv[2].split(':')
const call = (command, body) => new Promise((resolve) => {
  const done = (error, result) => resolve(error ? 'error: ' + (error.message ?? error) : (result ?? 'done'))
  body === undefined ? client[command](done) : client[command](body, done)
})
const shapeOf = (value) => {
  if (Buffer.isBuffer(value) || value instanceof Uint8Array) return 'bytes ' + value.length
  if (Array.isArray(value)) return value.map(shapeOf)
  if (typeof value === 'number') return 'number'
  if (value === null || typeof value !== 'object') return value
  return Object.fromEntries(Object.entries(value).sort().map(([key, item]) => [key, shapeOf(item)]))
}
const say = (what, value) => console.log(what + ' ' + JSON.stringify(shapeOf(value)))
async function talk() {
  say('event', await call('event', { Name: 'deploy', Payload: 'v1', Coalesce: false }))
  say('tags', await call('tags', { Tags: { role: 'web' }, DeleteTags: [] }))
  say('members', await call('members'))
  say('join', await call('join', { Existing: [host], Replay: false }))
  say('stats', Object.keys(await call('stats')).sort())
  process.exit(0)
}
`
const CLIENTS: Record<string, string> = {
  'node-serf': `const Serf = require('node-serf'); ${COMMON}
    const client = Serf.connect({ host, port: Number(port) }, () => talk())`,
  'serf-rpc': `const Serf = require('serf-rpc'); ${COMMON}
    const client = new Serf(); client.connect({ rpc_host: host, rpc_port: Number(port) }, () => talk())`,
}

describe('published clients', { skip: (await withoutRegistry()) || withoutSerf }, () => {
  const folder = temporaryFolder('folkmoot-clients-')
  before(async () => {
    writeFileSync(join(folder, 'package.json'), '{ "private": true }')
    const packages = ['serf-rpc@0.2.1', 'node-serf@2.0.0']
    await runProgram('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', ...packages], {
      cwd: folder,
    })
  })

  for (const [name, program] of Object.entries(CLIENTS)) {
    test(`answers ${name} as a Serf agent does`, async (t) => {
      const file = join(folder, `${name}.cjs`)
      writeFileSync(file, program)
      const received = async (kind: Program) => {
        const agent = await SerfAgent.run(t, { program: kind, name: 'n1' })
        const said = await runProgram(process.execPath, [file, agent.rpc], { cwd: folder, timeout: 60_000 })
        return said.replaceAll(agent.ip, 'ADDRESS').trim().split('\n')
      }
      const [ours, real] = await Promise.all([received('folkmoot'), received('serf')])
      assert.equal(ours.length, 5, ours.join('\n'))
      assert.match(ours[2], /"Name":"n1".*"role":"web"/)
      assert.deepEqual(ours, real)
    })
  }
})
