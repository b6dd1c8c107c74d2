/** `npm run docs`: writes the pages of `docs/api/`. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apiPages } from './api/pages.ts'
import { root } from './pages.ts'

// A problem must leave the stored pages in place.
const pages = apiPages()
const folder = join(root, 'docs', 'api')
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder)
for (const [page, text] of pages) writeFileSync(join(root, page), text)
