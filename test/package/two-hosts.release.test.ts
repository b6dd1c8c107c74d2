/** The recipe of each framework forms a cluster of two hosts, each with its own name and address. */
import { spawn } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { recipe } from '../integration/docs/examples/programs.ts'
import { eventually } from '../support/eventually.ts'
import { programFolder } from '../support/local.ts'
import { inNamespace, VirtualNetwork, withoutNamespaces } from '../support/networks/virtual-network.ts'
import { kill, killAtExit } from '../support/processes/child-process.ts'
import { consumer, folderIn, frameworks, hosts, programUnder, run, withoutRegistry } from './installations.ts'

const skip = withoutNamespaces || (await withoutRegistry())
const ENV = { CLUSTER_KEY: Buffer.alloc(32, 1).toString('base64'), NEXT_TELEMETRY_DISABLED: '1' }
const REPORT = `
setInterval(async () => console.log('members: ' + (await globalThis.member)?.members({ status: 'alive' }).map(({ name }) => name).sort()), 200).unref()
`
const NETWORK = "seeds: process.env.SEEDS.split(','), encryptionKeys: [process.env.CLUSTER_KEY]"

async function build(t: TestContext, tools: string, command: string, files: Record<string, string>) {
  const cwd = folderIn(t, tools, {
    'package.json': '{ "type": "module", "dependencies": { "folkmoot": "*" } }',
  })
  cpSync(join(await consumer(), 'node_modules'), join(cwd, 'node_modules'), { recursive: true })
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), text)
  }
  await run(process.execPath, [join(tools, 'node_modules', '.bin', command), 'build'], { cwd, env: ENV })
  return cwd
}

async function assertCluster(t: TestContext, cwd: string, ...args: string[]): Promise<void> {
  const network = new VirtualNetwork(t)
  const machines = [network.addRouted(), network.addRouted()]
  const env = { ...ENV, PATH: process.env.PATH, SEEDS: machines.map(({ ip }) => ip).join() }
  const joins = machines.map(({ namespace }, i) => {
    const named = ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', `web-${i}`]
    const [command, ...rest] = [...inNamespace(namespace), ...named, process.execPath, ...args]
    const child = spawn(command, rest, { cwd, env })
    killAtExit(child)
    t.after(() => kill(child))
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    return eventually(
      () => output,
      () => output.includes('members: web-0,web-1'),
    )
  })
  await Promise.all(joins)
}

describe('two instances form a cluster', { skip, concurrency: 2 }, () => {
  test('with Next.js', async (t) => {
    const folder = await build(t, await hosts(), 'next', {
      'instrumentation.js': `${programUnder('Leaving on SIGTERM')}if (process.env.NEXT_RUNTIME === 'nodejs')${REPORT}`,
      'app/members/route.js': programUnder('Next.js'),
    })
    await assertCluster(t, folder, join(await hosts(), 'node_modules', '.bin', 'next'), 'start')
  })

  test('with SvelteKit', async (t) => {
    const folder = await build(t, await frameworks(), 'vite', {
      'vite.config.js': `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'
export default { plugins: [sveltekit({ adapter: adapter() })] }`,
      'src/app.html': '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
      'src/routes/+page.svelte': 'shop',
      'src/hooks.server.js': programUnder('SvelteKit') + REPORT,
    })
    await assertCluster(t, folder, 'build/index.js')
  })

  test('with Nitro and traceDeps', async (t) => {
    const folder = await build(t, await frameworks(), 'nitro', {
      'nitro.config.mjs': "export default { traceDeps: ['folkmoot'], plugins: ['./member.js'] }",
      'member.js': `import { Cluster } from 'folkmoot'
export default () => { globalThis.member = Cluster.create({ ${NETWORK} }); ${REPORT} }`,
    })
    await assertCluster(t, folder, '.output/server/index.mjs')
  })

  test('with NestJS and the network options of production', async (t) => {
    const code = recipe('nest.mts').replace("bind: '127.0.0.1:0', seeds", NETWORK)
    const folder = folderIn(t, programFolder(), { 'main.mjs': `${code}globalThis.member = cluster${REPORT}` })
    await assertCluster(t, folder, 'main.mjs')
  })
})
