/** `Partial` and `Required` for options, which may be undefined under `exactOptionalPropertyTypes`. */

export type Optional<Values> = { [Name in keyof Values]?: Values[Name] | undefined }

export type Completed<Options> = { [Name in keyof Options]-?: Exclude<Options[Name], undefined> }
