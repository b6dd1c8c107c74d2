/** `npm run docs`: writes the pages of `docs/api/`. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apiPages } from './api-pages.ts'
import { root } from './pages.ts'

const folder = join(root, 'docs', 'api')
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder)
for (const [page, text] of apiPages()) writeFileSync(join(root, page), text)
