/**
 * Names of Unicode classes in patterns. Go 1.25 accepts them in any case, with or without spaces,
 * hyphens and underscores, and supports long category names: `\p{Letter}`, `\p{greek}`,
 * `\p{ASCII}`. RE2JS accepts only one spelling of each.
 */

/** The short name of each category, and its long ones. */
const CATEGORIES = `
L Letter, LC Cased_Letter, Lu Uppercase_Letter, Ll Lowercase_Letter, Lt Titlecase_Letter, Lm Modifier_Letter, Lo Other_Letter,
M Mark Combining_Mark, Mn Nonspacing_Mark, Mc Spacing_Mark, Me Enclosing_Mark, N Number, Nd Decimal_Number digit, Nl Letter_Number, No Other_Number,
P Punctuation punct, Pc Connector_Punctuation, Pd Dash_Punctuation, Ps Open_Punctuation, Pe Close_Punctuation, Pi Initial_Punctuation,
Pf Final_Punctuation, Po Other_Punctuation, S Symbol, Sm Math_Symbol, Sc Currency_Symbol, Sk Modifier_Symbol, So Other_Symbol,
Z Separator, Zs Space_Separator, Zl Line_Separator, Zp Paragraph_Separator, C Other, Cc Control cntrl, Cf Format, Cs Surrogate, Co Private_Use,
Cn Unassigned, Any`

const SCRIPTS = `
Adlam Ahom Anatolian_Hieroglyphs Arabic Armenian Avestan Balinese Bamum Bassa_Vah Batak Bengali Beria_Erfe Bhaiksuki Bopomofo Brahmi Braille Buginese
Buhid Canadian_Aboriginal Carian Caucasian_Albanian Chakma Cham Cherokee Chorasmian Common Coptic Cuneiform Cypriot Cypro_Minoan Cyrillic Deseret
Devanagari Dives_Akuru Dogra Duployan Egyptian_Hieroglyphs Elbasan Elymaic Ethiopic Garay Georgian Glagolitic Gothic Grantha Greek Gujarati
Gunjala_Gondi Gurmukhi Gurung_Khema Han Hangul Hanifi_Rohingya Hanunoo Hatran Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi
Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kawi Kayah_Li Kharoshthi Khitan_Small_Script Khmer Khojki Khudawadi Kirat_Rai Lao Latin Lepcha
Limbu Linear_A Linear_B Lisu Lycian Lydian Mahajani Makasar Malayalam Mandaic Manichaean Marchen Masaram_Gondi Medefaidrin Meetei_Mayek Mende_Kikakui
Meroitic_Cursive Meroitic_Hieroglyphs Miao Modi Mongolian Mro Multani Myanmar Nabataean Nag_Mundari Nandinagari New_Tai_Lue Newa Nko Nushu
Nyiakeng_Puachue_Hmong Ogham Ol_Chiki Ol_Onal Old_Hungarian Old_Italic Old_North_Arabian Old_Permic Old_Persian Old_Sogdian Old_South_Arabian
Old_Turkic Old_Uyghur Oriya Osage Osmanya Pahawh_Hmong Palmyrene Pau_Cin_Hau Phags_Pa Phoenician Psalter_Pahlavi Rejang Runic Samaritan Saurashtra
Sharada Shavian Siddham Sidetic SignWriting Sinhala Sogdian Sora_Sompeng Soyombo Sundanese Sunuwar Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le
Tai_Tham Tai_Viet Tai_Yo Takri Tamil Tangsa Tangut Telugu Thaana Thai Tibetan Tifinagh Tirhuta Todhri Tolong_Siki Toto Tulu_Tigalari Ugaritic Vai
Vithkuqi Wancho Warang_Citi Yezidi Zanabazar_Square`

const NAMES = new Map([
  ...CATEGORIES.split(',').flatMap((names) => {
    const [short, ...long] = names.trim().split(/\s+/)
    return [short, ...long].map((name) => [plain(name), short] as const)
  }),
  ...SCRIPTS.trim()
    .split(/\s+/)
    .map((name) => [plain(name), name] as const),
])

function plain(name: string): string {
  return name.toLowerCase().replace(/[ _-]/g, '')
}

/** Rewrites class names to the spelling of RE2JS. Unknown names are left for it to reject. */
export function withKnownNames(pattern: string): string {
  if (!/\\p\{/i.test(pattern)) return pattern
  let result = ''
  /** The index of the first member of the current bracket expression; -1 outside of one. */
  let members = -1
  for (let i = 0; i < pattern.length; ) {
    const end = endOfToken(pattern, i, members)
    const token = pattern.slice(i, end)
    result += /^\\p\{/i.test(token) ? known(token, members >= 0) : token
    if (members < 0 && token[0] === '[') members = end
    else if (token === ']' && i !== members) members = -1
    i = end
  }
  return result
}

function endOfToken(pattern: string, start: number, members: number): number {
  const endOf = (end: string) => {
    const at = pattern.indexOf(end, start + 2)
    return at < 0 ? pattern.length : at + end.length
  }
  const two = pattern.slice(start, start + 2)
  if (two === '\\Q' && members < 0) return endOf('\\E')
  if (/^\\p$/i.test(two) && pattern[start + 2] === '{') return endOf('}')
  if (two === '[:' && members >= 0 && pattern.includes(':]', start)) return endOf(':]')
  return start + (two[0] === '\\' || two === '[^' ? 2 : 1)
}

/** One class, such as `\P{^Letter}`. */
function known(token: string, isInBrackets: boolean): string {
  const [, letter, not, name] = /^\\([pP])\{(\^?)(.*?)\}?$/s.exec(token) ?? []
  const isNegated = (letter === 'P') !== (not === '^')
  if (plain(name) === 'ascii') {
    const members = isNegated ? '[:^ascii:]' : '[:ascii:]'
    return isInBrackets ? members : `[${members}]`
  }
  if (plain(name) === 'assigned') return isNegated ? '\\p{Cn}' : '\\P{Cn}'
  const spelled = NAMES.get(plain(name))
  return spelled === undefined ? token : `\\${isNegated ? 'P' : 'p'}{${spelled}}`
}
