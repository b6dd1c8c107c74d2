/** The types of `folkmoot/objects` as an editor sees them in plain JavaScript. This file only has to compile. */
import { objects } from 'folkmoot/objects'

/** @param {import('folkmoot').Cluster} cluster */
export async function useMethods(cluster) {
  const counters = objects(cluster, 'counters', {
    initial: { count: 0 },
    methods: {
      add: (counter, amount = 1) => (counter.count += amount),
      label: (counter, /** @type {string} */ unit) => `${counter.count} ${unit}`,
      // @ts-expect-error The state has no such property.
      total: (counter) => counter.total,
    },
  })
  const counter = counters.get('key')
  // @ts-expect-error The amount is a number.
  await counter.add('1')
  // @ts-expect-error The result is a string.
  ;(await counter.label('visits')).toFixed()
  for await (const label of counters.watch('key').label('visits')) label.toUpperCase()
  return (await counter.add(2)).toFixed()
}
