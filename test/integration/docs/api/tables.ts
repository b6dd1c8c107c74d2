/** The generated pages that are tables: the options of a member, the metrics, and the agent's settings. */
import type ts from 'typescript'
import { SETTINGS } from '../../../../src/agent/config/settings.ts'
import { BOUNDS } from '../../../../src/options/defaults.ts'
import { INTERNAL_METRIC_HELP, OPERATOR_METRIC_HELP } from '../../../../src/util/metric-names.ts'
import { commentOf, nameOf, oneLine, paragraphsOf, tagsOf } from './declarations.ts'
import { OPTION_SUBJECTS } from './subjects.ts'

const METRIC_SUBJECTS: readonly [title: string, names: RegExp][] = [
  ['memberlist', /^memberlist\./],
  ['Serf', /^serf\./],
  ['Membership and threads', /^folkmoot\.(?!links\.|presence\.|objects\.)/],
  ['Links, presence and objects', /^folkmoot\.(links|presence|objects)\./],
]

export function tableOf(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [headings, headings.map(() => '---'), ...rows].map(lineOf).join('\n')
}

function optionRowOf(option: ts.Declaration, typeOf: (option: ts.Declaration) => string): string[] {
  const name = nameOf(option)
  const bounds = Object.entries(BOUNDS).find(([bounded]) => bounded === name)?.[1]
  const [byDefault = 'none'] = tagsOf(option, 'default').map((tag) => oneLine(commentOf(tag)))
  const meaning = paragraphsOf(option).filter((paragraph) => !paragraph.startsWith('Default: '))
  const values = bounds?.map((bound) => bound.toLocaleString('en-US')).join(' to ') ?? typeOf(option)
  return [`\`${name}\``, values, byDefault, oneLine(meaning.join(' '))]
}

/** Throws if an option belongs to no subject. */
export function optionsParts(
  options: readonly ts.Declaration[],
  typeOf: (option: ts.Declaration) => string,
): string[] {
  const listed = OPTION_SUBJECTS.flatMap(({ names }) => names)
  const missing = options.map(nameOf).filter((name) => !listed.includes(name))
  if (missing.length > 0)
    throw new Error(`add ${missing} to a subject in test/integration/docs/api/subjects.ts`)
  return [
    '# Options',
    [
      'These are the options of `Cluster.create()`.',
      'All are optional, and times are in milliseconds.',
      'An unknown option, a value out of range, or two conflicting values make it reject with `ERR_INVALID_OPTION`, which names the option.',
    ].join('\n'),
    'Most services set only `seeds`, `nodeName`, `bind`, `advertise`, `directPort`, `tags`, `ready` and `logger`, or `share` for several processes on a host.',
    ...OPTION_SUBJECTS.flatMap(({ title, guide, names }) => [
      `## ${title}`,
      guide === undefined ? '' : `See also ${guide}.`,
      tableOf(
        ['Option', 'Values', 'Default', 'Meaning'],
        names
          .flatMap((name) => options.filter((one) => nameOf(one) === name))
          .map((one) => optionRowOf(one, typeOf)),
      ),
    ]),
  ]
}

function metricTableOf(help: readonly [name: string, help: string][]): string {
  return tableOf(
    ['Metric', 'Meaning'],
    help.map(([name, text]) => [`\`${name}\``, text]),
  )
}

export function metricsParts(): string[] {
  return [
    '# Metric names',
    [
      'These are the metrics of a member, named as in `cluster.metrics()`.',
      'Those that begin with `memberlist` or `serf` have the same meanings as in these Go libraries.',
      '[Metrics](../reference/metrics.md) has their names in Prometheus, and the alerts.',
    ].join('\n'),
    ...METRIC_SUBJECTS.flatMap(([title, names]) => [
      `## ${title}`,
      metricTableOf(Object.entries(OPERATOR_METRIC_HELP).filter(([name]) => names.test(name))),
    ]),
    '## Internal metrics',
    'These show the inner workings of the protocol, and any release can change them.',
    metricTableOf(Object.entries(INTERNAL_METRIC_HELP)),
  ]
}

export function settingsParts(): string[] {
  const rows = Object.entries(SETTINGS).map(([key, { kind, flag, help }]) => [
    `\`${key}\``,
    flag === '' ? '' : `\`-${flag}\``,
    kind,
    help,
  ])
  return [
    '# Agent settings',
    'These are the keys of a configuration file of the [agent](../guide/agent.md), and their flags.',
    tableOf(['Key', 'Flag', 'Type', 'Meaning'], rows),
  ]
}
