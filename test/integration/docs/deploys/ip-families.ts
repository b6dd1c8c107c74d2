/** Two hosts whose network has IPv4, IPv6 or both, and a DNS name that lists them. */
import type { TestContext } from 'node:test'
import { pair } from '../../../support/networks/virtual-network.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { launch } from '../examples/programs.ts'
import { ENV } from './deploy.ts'

const PREFIXES = { IPv4: ['10.44.0.'], IPv6: ['fd44::'], 'IPv4 and IPv6': ['10.44.0.', 'fd44::'] }

/** Code that prints who answers a request of the member in `globalThis.member`. */
export const GREETINGS = `
setInterval(async () => {
  const member = await globalThis.member
  if (member?.state !== 'alive' || !process.env.PEER) return
  globalThis.greetings ??= member.subscribe('greeting', () => '')
  member.request(process.env.PEER, 'greeting').then(({ from }) => console.log('greeted by ' + from), () => {})
}, 200).unref()
`

/** `args` run a program that includes `GREETINGS`. */
export async function testIpFamilies(t: TestContext, cwd: string, args: string[], env = {}): Promise<void> {
  for (const [family, prefixes] of Object.entries(PREFIXES))
    await t.test(`two hosts form a cluster with ${family}`, async (t) => {
      const machines = pair(t, { ipv6: family !== 'IPv4' })
      const hosts = prefixes.map((prefix) => `${prefix}1 members.test\n${prefix}2 members.test\n`).join('')
      for (const [i, machine] of machines.entries()) {
        for (const prefix of prefixes) machine.configure(`addr add ${prefix}${i + 1}/24 dev eth0`)
        machine.write('hosts', `127.0.0.1 localhost\n${hosts}`)
      }
      const greeted = machines.map(({ namespace }, i) => {
        const [name, PEER] = [`web-${i}`, `web-${1 - i}`]
        const named = ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name]
        const variables = { ...ENV, ...env, SEEDS: 'members.test', SHARE: shareFolder(t), PEER }
        const instance = launch(t, [...named, process.execPath, ...args], { cwd, namespace, env: variables })
        return instance.prints(new RegExp(`greeted by ${PEER}`))
      })
      await Promise.all(greeted)
    })
}
