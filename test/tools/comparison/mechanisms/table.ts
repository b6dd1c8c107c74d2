/** The table of mechanisms as Markdown. */
import { formatNumber } from '../../../support/report/statistics.ts'
import type { Mechanism } from './mechanism.ts'

export interface Measured {
  readonly mechanism: Mechanism
  readonly withIt: number
  readonly without: number
}

export const TABLE_HEAD = '| Row | Mechanism | Figure | With | Without |\n| --- | --- | --- | ---: | ---: |'

/** The cells before the figures. */
export function captionOf({ name, does, measures }: Mechanism): string {
  return `| \`${name}\` | ${does} | ${measures} |`
}

export function lineOf({ mechanism, withIt, without }: Measured): string {
  const show = (value: number): string => {
    const rounded = Number(value.toPrecision(value < 100 || mechanism.figure === 'ms' ? 2 : 3))
    if (mechanism.figure === 'kB') return `${formatNumber(rounded)} kB`
    if (mechanism.figure !== 'ms') return formatNumber(rounded)
    return rounded < 1_000 ? `${rounded} ms` : `${rounded / 1_000} s`
  }
  return `${captionOf(mechanism)} ${show(withIt)} | ${show(without)} |`
}
