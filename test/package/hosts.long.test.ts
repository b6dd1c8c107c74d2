/**
 * The package in different projects. Each package manager installs the tarball. Then
 * versions of TypeScript compile a program, each with one setting of `module`, and versions
 * of Node run the results.
 */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import {
  folderIn,
  hosts,
  nodeBinary,
  root,
  run,
  shellWith,
  tarball,
  withoutRegistry,
} from './installations.ts'

const skip = await withoutRegistry()

const MANAGERS = ['npm', 'npm-12', 'pnpm-10', 'pnpm-11', 'pnpm-12', 'yarn', 'yarn-pnp', 'bun'] as const
type Manager = (typeof MANAGERS)[number]
/** A release run has these, each with its first build. An extended run has the whole table. */
const MAIN_MANAGERS: readonly Manager[] = ['npm-12', 'pnpm-12', 'yarn']

type Build = [node: string, module: string, typescript: string]

/**
 * Without a module the program stays JavaScript. The first version of Node also runs the
 * package manager.
 */
const TABLE: Record<Manager, Build[]> = {
  npm: [
    ['20', 'commonjs', '5.7'],
    ['22', 'node16', '5.7'],
    ['24', 'bundler', '5.7'],
  ],
  'npm-12': [['26', 'nodenext', '7']],
  'pnpm-10': [['20', 'nodenext', '5.7']],
  'pnpm-11': [
    ['24', 'commonjs', '5.9'],
    ['22', 'node16', '5.9'],
  ],
  'pnpm-12': [
    ['26', 'nodenext', '5.9'],
    ['24', 'bundler', '6'],
  ],
  yarn: [
    ['22', 'commonjs', '6'],
    ['24', 'node16', '6'],
  ],
  'yarn-pnp': [
    ['20', '', ''],
    ['24', '', ''],
  ],
  bun: [
    ['26', 'commonjs', '7'],
    ['22', 'bundler', '7'],
  ],
}

/** This program runs as an ES module and as CommonJS. */
const PROGRAM = `import { createRequire } from 'node:module'
import { Cluster } from 'folkmoot'
import * as opentelemetry from 'folkmoot/metrics/opentelemetry'
import * as prometheus from 'folkmoot/metrics/prometheus'
import { simulate } from 'folkmoot/simulator'
import { decodePacket } from 'folkmoot/wire'

async function main() {
  const create = (nodeName: string) => Cluster.create({ nodeName, bind: '127.0.0.1:0' })
  const [one, two] = await Promise.all([create('one'), create('two')])
  two.on('member-join', ({ members }) => members.map(({ name }) => name.length))
  await two.join(['127.0.0.1:' + one.localMember().port])
  console.log(two.members().map(({ name }) => name).join())
  await Promise.all([one.shutdown(), two.shutdown()])
  const others = [opentelemetry.registerMetrics, prometheus.registerMetrics, simulate, decodePacket]
  const required = createRequire(process.cwd() + '/any.js')('folkmoot')
  console.log(others.every((one) => typeof one === 'function'), required.Cluster === Cluster)
}
main()
`
/**
 * The resolver of Yarn does not know the condition `module-sync`. So under Plug'n'Play `require`
 * returns the CommonJS copy.
 */
const outputOf = (manager: Manager) => `one,two\ntrue ${manager !== 'yarn-pnp'}\n`

interface Project {
  folder: string
  run(version: string, program: string): Promise<string>
}

/**
 * Creates a project, installs the tarball with a package manager, and installs again as CI does.
 */
async function project(t: TestContext, manager: Manager, version: string): Promise<Project> {
  const node = await nodeBinary(version)
  const tools = join(await hosts(), 'node_modules')
  const packed = await tarball()
  const folder = folderIn(t, tmpdir(), {
    'package.json': '{ "name": "app", "version": "1.0.0", "private": true }\n',
  })
  const env = await shellWith(version)
  const call = (file: string, ...args: string[]) => run(file, args, { cwd: folder, env, timeout: 300_000 })
  const runner: string[] = []
  if (manager.startsWith('npm')) {
    const npm = manager === 'npm' ? ['npm'] : [node, join(tools, manager, 'bin', 'npm-cli.js')]
    for (const args of [['install', packed], ['ci']])
      await call(npm[0], ...npm.slice(1), ...args, '--no-audit', '--no-fund')
  } else if (manager === 'bun') {
    const [platform] = readdirSync(join(tools, '@oven'))
    const bun = join(tools, '@oven', platform, 'bin', 'bun')
    await call(bun, 'add', packed)
    await call(bun, 'install', '--frozen-lockfile')
  } else if (manager.startsWith('yarn')) {
    const yarn = join(tools, '@yarnpkg', 'cli-dist', 'bin', 'yarn.js')
    const linker = manager === 'yarn' ? 'node-modules' : 'pnp'
    writeFileSync(join(folder, '.yarnrc.yml'), `nodeLinker: ${linker}\nenableGlobalCache: true\n`)
    writeFileSync(join(folder, 'yarn.lock'), '')
    await call(node, yarn, 'add', `folkmoot@file:${packed}`)
    await call(node, yarn, 'install', '--immutable')
    if (linker === 'pnp') runner.push(yarn, 'node')
  } else {
    const bin = join(tools, manager, 'bin')
    const pnpm = join(bin, existsSync(join(bin, 'pnpm.mjs')) ? 'pnpm.mjs' : 'pnpm.cjs')
    await call(node, pnpm, 'add', packed)
    await call(node, pnpm, 'install', '--frozen-lockfile')
  }
  return {
    folder,
    run: async (version, program) => {
      const options = { cwd: folder, env: await shellWith(version) }
      return await run(await nodeBinary(version), [...runner, program], options)
    },
  }
}

/**
 * Compiles the program with all strict checks, and with the default `types` of this TypeScript
 * version. Returns its path.
 */
async function compile(folder: string, module: string, typescript: string): Promise<string> {
  const compilerOptions = {
    strict: true,
    skipLibCheck: false,
    target: 'es2022',
    lib: ['es2023'],
    outDir: module,
    ...(module === 'bundler' ? { module: 'esnext', moduleResolution: 'bundler' } : { module }),
  }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['main.ts'] }))
  writeFileSync(join(folder, 'main.ts'), PROGRAM)
  mkdirSync(join(folder, 'node_modules', '@types'), { recursive: true })
  const types = join(folder, 'node_modules', '@types', 'node')
  if (!existsSync(types)) symlinkSync(join(root, 'node_modules', '@types', 'node'), types)
  const tsc = join(await hosts(), 'node_modules', `typescript-${typescript}`, 'bin', 'tsc')
  await run(process.execPath, [tsc, '-p', '.'], { cwd: folder })
  // This output is meant for a bundler. Node runs it as an ES module.
  if (module === 'bundler') writeFileSync(join(folder, module, 'package.json'), '{ "type": "module" }')
  return join(module, 'main.js')
}

describe('installed, compiled and run', { concurrency: 1, skip }, () => {
  for (const manager of IS_FULL_MATRIX ? MANAGERS : MAIN_MANAGERS) {
    test(`runs with ${manager}`, async (t) => {
      const [[first]] = TABLE[manager]
      const { folder, run } = await project(t, manager, first)
      writeFileSync(join(folder, 'main.mjs'), PROGRAM.replace(': string', ''))
      for (const [version, module, typescript] of TABLE[manager].slice(0, IS_FULL_MATRIX ? undefined : 1)) {
        const program = module === '' ? 'main.mjs' : await compile(folder, module, typescript)
        assert.equal(await run(version, program), outputOf(manager), `Node ${version}, module ${module}`)
      }
    })
  }
})
