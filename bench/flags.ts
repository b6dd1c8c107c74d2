/** The command line of `npm run bench`. */
import { join } from 'node:path'
import { checkCapacity, MIN_MEMBERS } from '../test/support/large/capacity.ts'
import {
  CONFIGURATION_FLAGS,
  CONFIGURATION_HELP,
  readExperiment,
} from '../test/support/report/configurations.ts'
import type { Configuration, Report } from '../test/support/report/report.ts'
import { Usage, wholeNumber } from '../test/support/usage.ts'
import type { Requirement } from './requirements.ts'
import { SECTIONS, type Section, type Settings, sectionOf } from './sections.ts'

export interface Plan {
  steps: { section: Section; settings: Settings; seconds: number }[]
  isOverview: boolean
  isQuick: boolean
  isMarkdown: boolean
  folder: string
  saved: Report | undefined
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

  --members N               measures N live members: joins, idle costs, user events, a kill, ten
                            replacements and a lost host. It does not need root, and measures
                            Serf's Go library too, unless it compares
${CONFIGURATION_HELP}
                            Options need --members without --only
  --only SECTION,...        runs these sections in full
  --quick                   runs at tiny sizes, only to show that the sections work
  --out FOLDER              for report.html, report.json and the plots (default bench/results/local).
                            The report there keeps the results of other sections
  --markdown                prints the tables as Markdown
  --rows ROW,...            measures only these rows of a section
  --systems SYSTEM,...      measures only these systems. bench/README.md lists rows and systems
  --release                 measures the previous release too
  --twice                   enters the first system again as the last, to check that position does not matter
  --members N,...           with --only large or sweep: the sizes of the clusters
  --rate N                  large, sweep: joins a second (default 15, falling to 8 for 1,000 members)
  --limit SECONDS           large, sweep: the longest wait for a result
  --partition SECONDS       large: how long a partition lasts before it heals (default 36)

Sections, their rough durations, and what they need. They measure less without a part in brackets.
${SECTIONS.map(helpLine).join('\n')}`)

/** What `--members` measures without `--only`. */
function sizeStep(
  given: Settings,
  configurations: Configuration[],
  isComparison: boolean,
): Plan['steps'][number] {
  const {
    rows = ['join', 'idle', 'flow', 'crash', 'deploy', 'unreachable'],
    systems = isComparison ? ['Folkmoot'] : ['Folkmoot', 'Serf'],
    limitMs = SIZE_LIMIT_MS,
  } = given
  if (configurations.length > 1 && !systems.includes('Folkmoot'))
    throw new Error('--compare changes the options of Folkmoot, which --systems leaves out')
  const large = sectionOf('large')
  const isUsed = (one: Requirement) =>
    (one !== 'root' || given.rows !== undefined) && (one !== 'Go' || systems.join() !== 'Folkmoot')
  const section = { ...large, uses: large.uses?.filter(isUsed) ?? [] }
  // The section replaces this estimate with its first line.
  const seconds = 60 * (large.overview ?? large).minutes
  return { section, settings: { ...given, rows, systems, limitMs, configurations, repeats: 1 }, seconds }
}

/** Exits with the reason if a flag is wrong. */
export function readPlan(): Plan {
  const flags = usage.flags({
    only: { type: 'string' },
    quick: { type: 'boolean', default: false },
    out: { type: 'string', default: join(import.meta.dirname, '..', '..', 'bench', 'results', 'local') },
    markdown: { type: 'boolean', default: false },
    ...CONFIGURATION_FLAGS,
    rows: { type: 'string' },
    systems: { type: 'string' },
    release: { type: 'boolean', default: false },
    twice: { type: 'boolean', default: false },
    members: { type: 'string' },
    rate: { type: 'string' },
    limit: { type: 'string' },
    partition: { type: 'string' },
  })
  const numberOf = (flag: 'rate' | 'limit' | 'partition', unit = 1) =>
    flags[flag] === undefined ? undefined : unit * wholeNumber(flag, flags[flag])
  return usage.check(() => {
    const isOverview = flags.only === undefined && flags.members === undefined
    if (isOverview && (flags.rows ?? flags.systems) !== undefined)
      throw new Error('--rows and --systems need --only or --members, since each section has its own')
    const { configurations, saved, tries } = readExperiment(flags)
    const isSizeTest = flags.only === undefined && !isOverview
    if (!isSizeTest && configurations.some(({ changes }) => changes !== ''))
      throw new Error('the options of --set and --compare need --members without --only')
    const given: Settings = {
      size: flags.quick ? 'quick' : 'full',
      withRelease: flags.release,
      twice: flags.twice,
      rows: flags.rows?.split(','),
      systems: flags.systems?.split(','),
      tries,
      members: flags.members?.split(',').map((size) => wholeNumber('members', size, MIN_MEMBERS)),
      joinsPerSecond: numberOf('rate'),
      limitMs: numberOf('limit', 1_000),
      partitionMs: numberOf('partition', 1_000),
    }
    const plan = { isOverview, isQuick: flags.quick, isMarkdown: flags.markdown, folder: flags.out, saved }
    // The sweep finds the limit of the machine by itself.
    if (flags.only?.split(',').some((name) => sectionOf(name).name === 'large') ?? true)
      for (const members of given.members ?? []) checkCapacity(members)
    if (isSizeTest) return { ...plan, steps: [sizeStep(given, configurations, flags.compare !== undefined)] }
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
