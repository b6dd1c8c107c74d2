import { join } from 'node:path'
import { blocksOf } from '../../docs/pages.ts'

/** The statement that the guide gives for a migration. */
export const MIGRATION = blocksOf(join('docs', 'guide', 'leader-election.md'))
  .filter(({ info }) => info === 'sql')
  .map(({ code }) => code)[0]
