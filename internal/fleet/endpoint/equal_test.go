package endpoint_test

import (
	"reflect"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

func TestEveryFieldOfAMachineCountsAsAChange(t *testing.T) {
	for field := range reflect.TypeFor[endpoint.Endpoint]().Fields() {
		changed := make([]endpoint.Endpoint, 1)
		switch v := reflect.ValueOf(&changed[0]).Elem().FieldByIndex(field.Index); v.Kind() {
		case reflect.String:
			v.SetString("x")
		case reflect.Float32:
			v.SetFloat(1)
		case reflect.Bool:
			v.SetBool(true)
		case reflect.Slice:
			v.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Pointer:
			v.Set(reflect.New(field.Type.Elem()))
		default:
			v.SetUint(1)
		}
		if endpoint.Equal(changed, make([]endpoint.Endpoint, 1)) || !endpoint.Equal(changed, changed) {
			t.Errorf("the field %s is compared wrongly", field.Name)
		}
	}
}
