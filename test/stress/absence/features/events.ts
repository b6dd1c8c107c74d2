/** User events, judged by `EventRule`. */
import { EventRecorder } from '../../../support/event-recorder.ts'
import { EventRule, type Observation, type Violation } from '../../../support/simulated/event-rule.ts'
import { DOUBLED, type Feature, REORDERED, REPORTED, SILENT, STUCK } from '../feature.ts'
import { ofType } from '../history.ts'

const HARM_OF: Readonly<Record<Violation['kind'], string>> = {
  missing: SILENT,
  misattributed: SILENT,
  duplicate: DOUBLED,
  overcounted: DOUBLED,
  reordered: REORDERED,
  old: REORDERED,
  unfounded: REORDERED,
  unsettled: STUCK,
}

export const events: Feature<Observation> = {
  name: 'user events',

  start({ cluster, process, record, every, call }) {
    const recorder = new EventRecorder(cluster, { process, add: record, processOf: () => undefined })
    every(1_500, () =>
      call(async () => {
        if (!(await recorder.send('소식'))) throw new Error('userEvent() has rejected')
      }),
    )
    return {}
  },

  *audit(entries, run) {
    const rule = new EventRule()
    for (const entry of entries) rule.add(entry)
    for (const { process, end } of run.lives.values())
      if (end) rule.add({ type: 'exited', process, at: end.at })
    for (const { kind, message } of rule.violations()) yield [HARM_OF[kind], message]
    for (const { source, count } of ofType(entries, 'lost'))
      for (let i = 0; i < count; i++) yield [REPORTED, source]
  },
}
