/** The recipe of each framework forms a cluster of two hosts, and its deploy fails no call. */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { edit, withApplication } from '../integration/docs/deploys/application.ts'
import { Deploy, ENV } from '../integration/docs/deploys/deploy.ts'
import { GREETINGS, testIpFamilies } from '../integration/docs/deploys/ip-families.ts'
import { FOLKMOOT_KEY, launch, recipe } from '../integration/docs/examples/programs.ts'
import { blockWith } from '../integration/docs/pages.ts'
import { programFolder } from '../support/local.ts'
import { inNamespace, NetworkNamespace, withoutNamespaces } from '../support/networks/virtual-network.ts'
import {
  consumer,
  folderIn,
  frameworks,
  hosts,
  installed,
  programUnder,
  run,
  withoutRegistry,
} from './installations.ts'

const skip = withoutNamespaces || (await withoutRegistry())
const NEXT_ENV = { NEXT_TELEMETRY_DISABLED: '1', NEXT_MANUAL_SIG_HANDLE: 'true' }
const NETWORK = "bind: '[::]:7946', seeds: process.env.SEEDS.split(',')"

async function build(t: TestContext, tools: string, command: string, files: Record<string, string>) {
  const cwd = folderIn(t, tools, {
    'package.json': '{ "type": "module", "dependencies": { "folkmoot": "*" } }',
  })
  cpSync(join(await consumer(), 'node_modules'), join(cwd, 'node_modules'), { recursive: true })
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), text)
  }
  const [ip, ...offline] = inNamespace(new NetworkNamespace(t).namespace)
  const tool = join(tools, 'node_modules', '.bin', command)
  await run(ip, [...offline, process.execPath, tool, 'build'], { cwd, env: NEXT_ENV })
  return cwd
}

async function testDeploy(
  t: TestContext,
  cwd: string,
  args: string[],
  { env = {}, hasWebSocket = true } = {},
): Promise<void> {
  await t.test(
    `a deploy of ${basename(args[0])} fails no call, and closes the pool after the jobs`,
    async (t) => {
      const deploy = await Deploy.create(t, { encryptionKeys: [FOLKMOOT_KEY] })
      const options = { cwd, env: { ...ENV, ...env }, namespace: deploy.namespace }
      await deploy.assertStartsAndStops(() => launch(t, [process.execPath, ...args], options), {
        connect: async () => hasWebSocket && deploy.openWebSocket('http://127.0.0.1:3000'),
      })
    },
  )
}

test('Next.js', { skip }, async (t) => {
  const hook = withApplication(programUnder('Leaving on SIGTERM'))
  const folder = await build(t, await hosts(), 'next', {
    'instrumentation.js': `${hook}if (process.env.NEXT_RUNTIME === 'nodejs')${GREETINGS}`,
    'app/members/route.js': programUnder('Next.js'),
  })
  const args = [join(await hosts(), 'node_modules', '.bin', 'next'), 'start']
  await testIpFamilies(t, folder, args, NEXT_ENV)
  await testDeploy(t, folder, args, { env: NEXT_ENV })
})

test('SvelteKit', { skip }, async (t) => {
  const folder = await build(t, await frameworks(), 'vite', {
    'vite.config.js': `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'
export default { plugins: [sveltekit({ adapter: adapter() })] }`,
    'src/app.html': '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
    'src/routes/+page.svelte': 'shop',
    'server.js': blockWith('docs/guide/frameworks.md', 'build/handler.js'),
    'src/hooks.server.js': withApplication(programUnder('SvelteKit')) + GREETINGS,
  })
  await testIpFamilies(t, folder, ['build/index.js'])
  // The adapter's own server does not support WebSockets.
  await testDeploy(t, folder, ['build/index.js'], { hasWebSocket: false })
  await testDeploy(t, folder, ['server.js'])
})

for (const [name, tools, setting] of [
  ['Nitro 2', () => installed('nitropack', 'nitropack@2.14.0'), "compatibilityDate: '2025-01-01'"],
  ['Nitro 3', frameworks, "traceDeps: ['folkmoot']"],
] as const)
  test(name, { skip }, async (t) => {
    const folder = await build(t, await tools(), 'nitro', {
      'nitro.config.mjs': `export default { ${setting}, plugins: ['./member.js'] }`,
      'member.js': withApplication(programUnder('Nitro')) + GREETINGS,
    })
    await testIpFamilies(t, folder, ['.output/server/index.mjs'])
    await testDeploy(t, folder, ['.output/server/index.mjs'])
  })

test('NestJS with the network options of production', { skip }, async (t) => {
  const code = edit(recipe('nest.mts'), "bind: '127.0.0.1:0', seeds", NETWORK)
  const folder = folderIn(t, programFolder(), {
    'main.mjs': `${code}globalThis.member = cluster${GREETINGS}`,
  })
  await testIpFamilies(t, folder, ['main.mjs'])
})
