import { sectionFor } from '../../files/section.mjs'

export default sectionFor(1)
