import { create } from '@bufbuild/protobuf';
import {
  FileDescriptorProtoSchema,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt';

/** The protobuf schema of an order and its service, as protoc would compile it. */
export const ORDER_PROTO = create(FileDescriptorProtoSchema, {
  name: 'orders.proto',
  syntax: 'proto3',
  messageType: [
    {
      name: 'Customer',
      field: [field(1, 'id', Type.INT32), field(2, 'name', Type.STRING), field(3, 'email', Type.STRING)],
    },
    {
      name: 'Item',
      field: [
        field(1, 'sku', Type.STRING),
        field(2, 'title', Type.STRING),
        field(3, 'quantity', Type.INT32),
        field(4, 'price', Type.DOUBLE),
      ],
    },
    {
      name: 'Order',
      field: [
        field(1, 'id', Type.STRING),
        field(2, 'status', Type.STRING),
        field(3, 'createdAt', Type.DOUBLE),
        field(4, 'express', Type.BOOL),
        field(5, 'customer', '.Customer'),
        field(6, 'items', '.Item', Label.REPEATED),
        field(7, 'tags', Type.STRING, Label.REPEATED),
        field(8, 'note', Type.STRING),
      ],
    },
  ],
  service: [{ name: 'Orders', method: [{ name: 'Echo', inputType: '.Order', outputType: '.Order' }] }],
});

/** @param type a scalar type, or the name of a message */
function field(number: number, name: string, type: Type | string, label = Label.OPTIONAL) {
  const typed = typeof type === 'string' ? { type: Type.MESSAGE, typeName: type } : { type };
  return { number, name, jsonName: name, label, ...typed };
}
