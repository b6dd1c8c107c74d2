import { join } from 'node:path'
import { blocksOf } from '../../docs/pages.ts'

/** The statement that the reference gives for a migration. */
export const MIGRATION = blocksOf(join('docs', 'reference', 'stores.md'))
  .filter(({ info }) => info === 'sql')
  .map(({ code }) => code)[0]
