/** The command line of `npm run bench`. */
import { join } from 'node:path'
import { checkCapacity, MIN_MEMBERS } from '../test/support/large/capacity.ts'
import { readReport } from '../test/support/report/files.ts'
import type { Report } from '../test/support/report/report.ts'
import { Usage, wholeNumber } from '../test/support/usage.ts'
import { SECTIONS, type Section, type Settings, sectionOf } from './sections.ts'

export interface Plan {
  steps: { section: Section; settings: Settings; seconds: number }[]
  isOverview: boolean
  isQuick: boolean
  isMarkdown: boolean
  folder: string
  baseline: Report | undefined
}

const QUICK_SECTION_SECONDS = 30
/** Saturated cores need longer than the limits of the section. */
const SIZE_LIMIT_MS = 120_000

function helpLine({ name, about, minutes, uses = [], needs = [], overview }: Section): string {
  const peers = [...needs, ...uses.map((one) => `[${one}]`)].join(' ')
  const duration = `${Math.ceil(minutes)} min`.padStart(6)
  return `${overview ? '*' : ' '} ${name.padEnd(20)} ${duration}  ${about.padEnd(54)} ${peers}`.trimEnd()
}

export const usage = new Usage(`Usage: npm run bench -- [FLAGS]

Without flags, it measures a part of each section with a *, in about ten minutes.
To test your size: npm run bench -- --members 200
To find the size that this machine carries: npm run bench -- --only sweep

  --members N           forms a cluster of N live members, kills one and replaces ten, beside
                        Serf's Go library if that is installed. It does not need root
  --only SECTION,...    runs these sections in full
  --quick               runs at tiny sizes, only to show that the sections work
  --out FOLDER          for report.html, report.json and the plots (default bench/results/local).
                        The report there keeps the results of other sections
  --markdown            prints the tables as Markdown
  --compare FILE        prints the changes since the report.json of another run
  --rows ROW,...        measures only these rows of a section
  --systems SYSTEM,...  measures only these systems. bench/README.md lists rows and systems
  --tries N             the number of runs, rounds, crashes or seeds
  --release             measures the previous release too
  --twice               enters the first system again as the last, to check that position does not matter
  --members N,...       with --only large or sweep: the sizes of the clusters
  --rate N              large, sweep: joins a second (default 15, falling to 8 for 1,000 members)
  --limit SECONDS       large, sweep: the longest wait for a result
  --partition SECONDS   large: how long a partition lasts before it heals (default 36)

Sections, their rough durations, and what they need. They measure less without a part in brackets.
${SECTIONS.map(helpLine).join('\n')}`)

/** What `--members` measures without `--only`. */
function sizeStep(given: Settings): Plan['steps'][number] {
  const {
    rows = ['join', 'crash', 'deploy'],
    systems = ['Folkmoot', 'Serf'],
    limitMs = SIZE_LIMIT_MS,
  } = given
  const large = sectionOf('large')
  const section =
    given.rows === undefined ? { ...large, uses: large.uses?.filter((one) => one !== 'root') ?? [] } : large
  // The section replaces this estimate with its first line.
  const seconds = 60 * (large.overview ?? large).minutes
  return { section, settings: { ...given, rows, systems, limitMs, repeats: 1 }, seconds }
}

/** Exits with the reason if a flag is wrong. */
export function readPlan(): Plan {
  const flags = usage.flags({
    only: { type: 'string' },
    quick: { type: 'boolean', default: false },
    out: { type: 'string', default: join(import.meta.dirname, '..', '..', 'bench', 'results', 'local') },
    markdown: { type: 'boolean', default: false },
    compare: { type: 'string' },
    rows: { type: 'string' },
    systems: { type: 'string' },
    tries: { type: 'string' },
    release: { type: 'boolean', default: false },
    twice: { type: 'boolean', default: false },
    members: { type: 'string' },
    rate: { type: 'string' },
    limit: { type: 'string' },
    partition: { type: 'string' },
  })
  const numberOf = (flag: 'tries' | 'rate' | 'limit' | 'partition', unit = 1) =>
    flags[flag] === undefined ? undefined : unit * wholeNumber(flag, flags[flag])
  return usage.check(() => {
    const isOverview = flags.only === undefined && flags.members === undefined
    if (isOverview && (flags.rows ?? flags.systems) !== undefined)
      throw new Error('--rows and --systems need --only or --members, since each section has its own')
    const given: Settings = {
      size: flags.quick ? 'quick' : 'full',
      withRelease: flags.release,
      twice: flags.twice,
      rows: flags.rows?.split(','),
      systems: flags.systems?.split(','),
      tries: numberOf('tries'),
      members: flags.members?.split(',').map((size) => wholeNumber('members', size, MIN_MEMBERS)),
      joinsPerSecond: numberOf('rate'),
      limitMs: numberOf('limit', 1_000),
      partitionMs: numberOf('partition', 1_000),
    }
    const baseline = flags.compare === undefined ? undefined : readReport(flags.compare)
    const plan = { isOverview, isQuick: flags.quick, isMarkdown: flags.markdown, folder: flags.out, baseline }
    // The sweep finds the limit of the machine by itself.
    if (flags.only?.split(',').some((name) => sectionOf(name).name === 'large') ?? true)
      for (const members of given.members ?? []) checkCapacity(members)
    if (flags.only === undefined && !isOverview) return { ...plan, steps: [sizeStep(given)] }
    const sections = flags.only?.split(',').map(sectionOf) ?? SECTIONS.filter(({ overview }) => overview)
    const steps = [...new Set(sections)].map((section) => {
      const overview = isOverview ? section.overview : undefined
      const { rows, systems, tries, members } = overview?.settings ?? given
      // A quick run keeps its own tiny sizes.
      const sizes = flags.quick ? {} : { tries: given.tries ?? tries, members: given.members ?? members }
      const seconds = flags.quick ? QUICK_SECTION_SECONDS : 60 * (overview ?? section).minutes
      return { section, settings: { ...given, rows, systems, ...sizes }, seconds }
    })
    return { ...plan, steps }
  })
}
