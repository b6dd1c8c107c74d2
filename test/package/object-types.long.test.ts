/** The declarations of the installed package infer the types of objects, as the source does. */
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import { consumer, folderIn, hosts, root, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

const FILES = ['object-types.ts', 'migration-types.ts']
/** Inference differs between the releases of TypeScript, so the oldest supported one always runs. */
const VERSIONS = IS_FULL_MATRIX ? ['5.7', '5.9', '6', '7'] : ['5.7', '7']

for (const version of VERSIONS)
  test(`infers methods and migrations, and checks idempotent, in strict TypeScript ${version}`, {
    skip,
  }, async (t) => {
    const compilerOptions = {
      strict: true,
      module: 'nodenext',
      target: 'es2022',
      types: ['node'],
      noEmit: true,
      skipLibCheck: true,
    }
    const folder = folderIn(t, await consumer(), {
      'package.json': '{ "type": "module" }',
      'tsconfig.json': JSON.stringify({ compilerOptions, files: FILES }),
      ...Object.fromEntries(
        FILES.map((name) => [name, readFileSync(join(root, 'test', 'package', name), 'utf8')]),
      ),
    })
    mkdirSync(join(folder, 'node_modules', '@types'), { recursive: true })
    symlinkSync(join(root, 'node_modules', '@types', 'node'), join(folder, 'node_modules', '@types', 'node'))
    const tsc = join(await hosts(), 'node_modules', `typescript-${version}`, 'bin', 'tsc')
    await run(process.execPath, [tsc, '-p', '.'], { cwd: folder })
  })
