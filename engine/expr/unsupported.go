package expr

import "strings"

// refusals lists the functions of Spark that are not available. Each group has an error condition, and a hint that
// gives the reason or an alternative.
var refusals = []struct{ condition, names, hint string }{
	{
		condition: "UNSUPPORTED_FEATURE.NONDETERMINISTIC_FUNCTION",
		names:     "rand random randn uuid shuffle randstr uniform monotonically_increasing_id spark_partition_id",
		hint:      "every node, and every replay, must compute the same answer; use hash(…) of a key to spread rows",
	},
	{
		condition: "UNSUPPORTED_TIME_TYPE",
		names: "current_time localtime make_time to_time try_to_time time_diff time_trunc time_from_seconds " +
			"time_from_millis time_from_micros time_to_seconds time_to_millis time_to_micros time",
		hint: "there is no type TIME (Spark has it switched off, too); keep a time of day as INTERVAL DAY TO SECOND or as text",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names: "user current_user session_user current_catalog current_database current_schema current_path version " +
			"input_file_name input_file_block_start input_file_block_length java_method reflect try_reflect " +
			"sql_keywords collations python_worker_logs",
		hint: "a query knows nothing of sessions, files and programs",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names: "parse_json try_parse_json to_variant_object variant_get try_variant_get is_variant_null is_valid_variant " +
			"schema_of_variant schema_of_variant_agg variant_explode variant_explode_outer variant_set variant_insert " +
			"variant_delete variant_array_append variant_strip_nulls try_variant_set try_variant_insert try_variant_array_append",
		hint: "there is no type VARIANT; keep the JSON as text and use get_json_object, from_json or json_tuple",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names: "from_xml to_xml schema_of_xml xpath xpath_boolean xpath_double xpath_float xpath_int xpath_long " +
			"xpath_number xpath_short xpath_string from_avro to_avro schema_of_avro from_protobuf to_protobuf",
		hint: "XML, Avro and Protobuf are not read inside queries; decode them before they come in, or send JSON",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names: "hll_sketch_agg hll_sketch_estimate hll_union hll_union_agg approx_top_k approx_top_k_accumulate " +
			"approx_top_k_combine approx_top_k_estimate count_min_sketch theta_sketch_agg theta_sketch_estimate " +
			"theta_union theta_union_agg theta_intersection theta_intersection_agg theta_difference " +
			"kll_sketch_agg_bigint kll_sketch_agg_double kll_sketch_agg_float",
		hint: "sketches are no values here; use approx_count_distinct, approx_percentile or mode",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "aes_encrypt aes_decrypt try_aes_decrypt",
		hint:      "a key in a query would be in every log of it; encrypt where the key lives",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "collect_union",
		hint:      "write array_distinct(flatten(collect_list(x)))",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "counter_diff",
		hint:      "write c - lag(c) OVER (PARTITION BY key ORDER BY time); on a stream counter_increase(c, time) in a window",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "measure",
		hint:      "there are no metric views; write the aggregate",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "unix_nanos timestamp_nanos",
		hint:      "times have microseconds; use unix_micros and timestamp_micros",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "st_asbinary st_geogfromwkb st_geomfromwkb st_setsrid st_srid",
		hint:      "there are no geometries; use geo_distance and geo_within",
	},
	{
		condition: "UNSUPPORTED_FEATURE",
		names:     "vector_avg vector_sum vector_cosine_similarity vector_inner_product vector_l2_distance vector_norm vector_normalize",
		hint:      "write aggregate(zip_with(a, b, (x, y) -> x * y), 0D, (s, p) -> s + p) and the like",
	},
}

// refusedFunctions makes an unlisted registry entry for each unavailable function, so that a call reports the hint.
func refusedFunctions() []function {
	var out []function
	for _, r := range refusals {
		for n := range strings.FieldsSeq(r.names) {
			out = append(out, operator(n, "any*", func(name string, _ []Expr) (Expr, error) {
				return nil, analysisErr(r.condition, "0A000", "%s is not available: %s", name, r.hint)
			}))
		}
	}
	return out
}
