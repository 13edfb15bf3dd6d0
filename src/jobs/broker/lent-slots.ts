/**
 * Counts what waiting parents hold, by their depth. A job can use the slots of the parents that are less deep than itself.
 * So the deepest jobs can always start, and the number of waiting parents stays limited at each depth.
 */
export class LentSlots {
  private readonly byDepth: number[] = [];

  add(depth: number, slots: number): void {
    this.byDepth[depth] = (this.byDepth[depth] ?? 0) + slots;
  }

  availableAt(depth: number): number {
    let slots = 0;
    for (let above = 0; above < depth; above += 1) slots += this.byDepth[above] ?? 0;
    return slots;
  }
}
