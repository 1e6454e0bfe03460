import { PAPER } from './drawing.js'

const ZOOM_MAX = 8

/** Paints the strokes: finished ones on one canvas, and those that still change on another one above it. */
export class Paper {
  #stage
  #sheet
  #finished
  #current
  /** The strokes on the first canvas. */
  #painted = []
  /** CSS colours, by index in the palette. */
  #colours = []
  /** At zoom 1, the whole paper is visible. */
  zoom = 1
  /** The upper left corner of the paper in the stage, and the size of its unit, in CSS pixels. */
  #left = 0
  #top = 0
  #scale = 1

  /** @param changed  called when the strokes have to be painted again */
  constructor(stage, changed) {
    this.#stage = stage
    this.#sheet = stage.querySelector('#sheet')
    this.#finished = stage.querySelector('#finished').getContext('2d')
    this.#current = stage.querySelector('#current').getContext('2d')
    const renew = () => {
      this.#renew()
      changed()
    }
    new ResizeObserver(renew).observe(stage)
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', renew)
  }

  /**
   * Returns the point of the paper that is nearest to a place in the window, and whether that place is on the paper.
   */
  pointAt({ clientX, clientY }) {
    const { left, top } = this.#stage.getBoundingClientRect()
    const x = Math.round((clientX - left - this.#left) / this.#scale)
    const y = Math.round((clientY - top - this.#top) / this.#scale)
    const isInside = x >= 0 && y >= 0 && x <= PAPER.width && y <= PAPER.height
    return { x: clamp(x, 0, PAPER.width), y: clamp(y, 0, PAPER.height), isInside }
  }

  /** Length of a CSS pixel on the paper. */
  get unitsPerPixel() {
    return 1 / this.#scale
  }

  /** Moves the paper by `dx` and `dy`, and enlarges it around a place in the window. */
  move(dx, dy, factor, { clientX, clientY }) {
    const { left, top } = this.#stage.getBoundingClientRect()
    const zoom = clamp(this.zoom * factor, 1, ZOOM_MAX)
    const grown = zoom / this.zoom
    this.zoom = zoom
    this.#left = clientX - left - (clientX - left - this.#left) * grown + dx
    this.#top = clientY - top - (clientY - top - this.#top) * grown + dy
    this.#place()
  }

  /**
   * @param finished  the finished strokes, in order
   * @param current  the strokes above them. If one has a `name`, it is written at its end
   */
  paint(finished, current) {
    const painted = this.#painted
    const isGrown = painted.length <= finished.length && painted.every((stroke, i) => isSame(stroke, finished[i]))
    if (!isGrown) wipe(this.#finished)
    for (const stroke of finished.slice(isGrown ? painted.length : 0)) this.#draw(this.#finished, stroke)
    this.#painted = [...finished]
    wipe(this.#current)
    for (const stroke of current) this.#draw(this.#current, stroke)
    for (const stroke of current) if (stroke.name && stroke.points.length > 0) this.#label(stroke)
  }

  /** Sets the canvases up again after the size or the colours have changed. */
  #renew() {
    const { clientWidth, clientHeight } = this.#stage
    for (const { canvas } of [this.#finished, this.#current]) {
      canvas.width = clientWidth * devicePixelRatio
      canvas.height = clientHeight * devicePixelRatio
    }
    const swatches = document.querySelectorAll('[name=colour]')
    this.#colours = Array.from(swatches, swatch => getComputedStyle(swatch).color)
    this.#place()
  }

  /** Centres the paper, or keeps the stage covered if the paper is larger. */
  #place() {
    const { clientWidth, clientHeight } = this.#stage
    this.#scale = Math.min(clientWidth / PAPER.width, clientHeight / PAPER.height) * this.zoom
    const [width, height] = [PAPER.width * this.#scale, PAPER.height * this.#scale]
    const placed = (at, free) => (free >= 0 ? free / 2 : clamp(at, free, 0))
    this.#left = placed(this.#left, clientWidth - width)
    this.#top = placed(this.#top, clientHeight - height)
    Object.assign(this.#sheet.style, {
      width: `${width}px`,
      height: `${height}px`,
      transform: `translate(${this.#left}px, ${this.#top}px)`,
    })
    for (const context of [this.#finished, this.#current]) {
      const scale = this.#scale * devicePixelRatio
      context.reset()
      context.setTransform(scale, 0, 0, scale, this.#left * devicePixelRatio, this.#top * devicePixelRatio)
      context.lineCap = context.lineJoin = 'round'
      context.rect(0, 0, PAPER.width, PAPER.height)
      context.clip()
    }
    this.#painted = []
  }

  /** Draws a smooth line through the midpoints, with the points as control points. */
  #draw(context, { colour, width, points }) {
    if (points.length === 0) return
    context.strokeStyle = this.#colours[colour]
    context.lineWidth = width
    context.beginPath()
    context.moveTo(points[0], points[1])
    for (let i = 2; i + 3 < points.length; i += 2) {
      const [x, y] = [points[i], points[i + 1]]
      context.quadraticCurveTo(x, y, (x + points[i + 2]) / 2, (y + points[i + 3]) / 2)
    }
    // Some browsers draw no dot for a line without a length.
    context.lineTo(points.at(-2) + 0.01, points.at(-1))
    context.stroke()
  }

  /** Writes a name beside the end of a stroke. */
  #label({ name, colour, points }) {
    const [x, y] = points.slice(-2)
    const context = this.#current
    const pixel = this.unitsPerPixel
    context.font = `600 ${12 * pixel}px system-ui, sans-serif`
    const isAtRight = x > PAPER.width / 2 && x + 12 * pixel + context.measureText(name).width > PAPER.width
    context.fillStyle = this.#colours[colour]
    context.textAlign = isAtRight ? 'right' : 'left'
    context.fillText(name, x + (isAtRight ? -12 : 12) * pixel, y + (y < 30 * pixel ? 24 : -12) * pixel)
  }
}

const wipe = context => context.clearRect(0, 0, PAPER.width, PAPER.height)

const isSame = (a, b) => a.n === b.n && a.by === b.by

const clamp = (value, min, max) => Math.min(Math.max(value, min), max)
