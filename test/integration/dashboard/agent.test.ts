/**
 * The agent's dashboard: for those who have `http_token`, or for programs on its own machine
 * where there is none.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'

/** What some proxies add. Others send what a local program sends, such as nginx since 1.29.7. */
const FORWARDED = { 'x-forwarded-for': '10.0.0.9' }
const WITH_TOKEN = { authorization: 'Bearer secret' }

test('requires http_token from every client, and accepts local clients if none is set', async (t) => {
  const folder = folderOf(t)
  writeFileSync(join(folder, 'token.json'), JSON.stringify({ http_token: 'secret' }))
  const start = async (name: string, ...args: string[]) => {
    const ip = freshIp()
    const port = await freePort(ip)
    const flags = [`-http-addr=${ip}:${port}`, ...args]
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name, ip, flags })
    await agent.prints(`Dashboard: http://${ip}:${port}/`)
    await eventually('the warning', () => agent.output.includes('a local proxy') === (name === 'n1'))
    return async (path: string, headers: Record<string, string> = {}) =>
      (await fetch(`http://${ip}:${port}${path}`, { headers })).status
  }
  const [closed, guarded] = await Promise.all([start('n1'), start('n2', `-config-file=${folder}`)])
  for (const status of [closed, guarded])
    for (const path of ['/', '/metrics', '/healthz', '/readyz'])
      for (const headers of [{}, FORWARDED]) assert.equal(await status(path, headers), 200, path)
  assert.equal(await closed('/v1/members'), 200)
  assert.equal(await closed('/v1/members', { ...FORWARDED, ...WITH_TOKEN }), 403)
  for (const path of ['/v1/members', '/v1/coordinates', '/v1/messaging', '/v1/events'])
    for (const headers of [{}, FORWARDED]) assert.equal(await guarded(path, headers), 401, path)
  for (const headers of [{}, FORWARDED])
    assert.equal(await guarded('/v1/members', { ...headers, ...WITH_TOKEN }), 200)
})
