/** The request and the reply of every call. As JSON, it has about 320 bytes plus 90 per item. */
export function makeOrder(items: number) {
  return {
    id: '7f3c2a9e-41d8-4b6a-9c15-0e8d2f6b7a43',
    status: 'confirmed',
    createdAt: 1_798_578_000_123,
    express: true,
    customer: { id: 482_113, name: 'Example Company', email: 'purchase.orders@example.org' },
    items: Array.from({ length: items }, (_, i) => ({
      sku: `SKU-${48_210 + 37 * i}`,
      title: `Stainless steel bottle, size ${i}`,
      quantity: 1 + (i % 3),
      price: 12.5 + i,
    })),
    tags: ['gift', 'newsletter', 'returning'],
    note: 'Leave the parcel with the neighbour if nobody answers.',
  };
}

export type Order = ReturnType<typeof makeOrder>;

/** The number of items for each size. */
export const ORDER_ITEMS = { '1KB': 8, '2KB': 20, '10KB': 110, '100KB': 1_110 } as const;

/** The handler of every system. */
export async function handleOrder<T extends Message = Order>(order: T): Promise<T> {
  return order;
}

/** An order, or a message of another shape. */
export interface Message {
  readonly items: readonly unknown[];
}

/** Nested records with non-ASCII text and numbers. As JSON, it has about the size of an order with as many items. */
export function makeNested(orderItems: number): Message {
  const places = ['Zürich-Höngg', 'São Paulo', '東京都渋谷区', 'Αθήνα', 'Łódź 🚲'];
  return {
    items: Array.from({ length: Math.round((orderItems + 3) / 2.7) }, (_, i) => ({
      station: { name: `${places[i % places.length]} ${i}`, position: { lat: 47.3769 + i / 7, lon: -8.5417 - i } },
      days: [0, 1].map((day) => ({ day, sky: { text: 'bewölkt, 小雨', celsius: [-3.5 + day, i / 4, null] } })),
    })),
  };
}
