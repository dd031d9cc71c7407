package inline

import (
	"slices"
	"strings"
)

// IsBuiltIn reports whether a lower-case name is reserved, so that a declared function cannot have it.
func IsBuiltIn(name string) bool {
	_, found := slices.BinarySearch(builtIn, name)
	return found
}

// builtIn is the sorted list of the functions of feature level 9, and of the keywords that may precede a parenthesis.
//
// Never add a name. A user may have declared it, and then the declared function hides the new one.
var builtIn = strings.Fields(`
abs acos acosh add_months aggregate all and anomaly any any_match any_value approx_count_distinct approx_percentile
array array_agg array_append array_compact array_contains array_distinct array_except array_insert array_intersect
array_join array_max array_min array_position array_prepend array_remove array_repeat array_size array_sort array_union
arrays_overlap arrays_zip ascii asin asinh assert_true atan atan2 atanh avg base64 bigint bin binary bit_and bit_count
bit_get bit_length bit_or bit_xor bitmap_and_agg bitmap_bit_position bitmap_bucket_number bitmap_construct_agg
bitmap_count bitmap_or_agg bool_and bool_or boolean bround btrim cardinality case cast cbrt ceil ceiling char
char_length character_length charindex chr coalesce collate collation collect_list collect_set concat concat_ws contains
conv convert_timezone corr cos cosh cot count count_if counter_increase covar_pop covar_samp crc crc32 csc cube
cume_dist curdate current_date current_time current_timestamp current_timezone date date_add date_diff date_format
date_from_unix_date date_part date_sub date_trunc dateadd datediff datepart day dayname dayofmonth dayofweek dayofyear
decimal decode degrees dense_rank distinct div double e element_at elt ema encode endswith equal_null every exists exp
explode explode_outer expm1 extract factorial false filter find_in_set first first_value flatten float floor forall
forecast format_number format_string from_base32 from_csv from_json from_unixtime from_utc_timestamp geo_distance
geo_within get get_json_object getbit greatest grouping grouping_id hash hex histogram_numeric hmac hour hypot if ifnull
ilike in initcap inline inline_outer instr int integral interval is_valid_utf8 isnan isnotnull isnull
jaro_winkler_similarity json_array_length json_member json_object_keys json_tuple kurtosis lag last last_day last_value
lateral lcase lead least left len length levenshtein like listagg ln localtimestamp locate log log10 log1p log2 lower
lpad ltrim luhn_check make_date make_dt_interval make_interval make_timestamp make_timestamp_ltz make_timestamp_ntz
make_valid_utf8 make_ym_interval map map_concat map_contains_key map_entries map_filter map_from_arrays map_from_entries
map_keys map_values map_zip_with mask max max_by md5 mean median min min_by minute mod mode month monthname
months_between named_struct nanvl negative next_day not now nth_value ntile null nullif nullifzero nvl nvl2 octet_length
or outer overlay parse_url percent_rank percentile percentile_approx percentile_cont percentile_disc pi pmod posexplode
posexplode_outer position positive pow power printf quarter quote radians raise_error range rank rate_per_second reduce
regexp regexp_count regexp_extract regexp_extract_all regexp_instr regexp_like regexp_replace regexp_substr regr_avgx
regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy repeat replace reverse right rint
rlike rollup round row_number rpad rtrim schema_of_csv schema_of_json sec second select sentences sequence
session_window sha sha1 sha2 shiftleft shiftright shiftrightunsigned sign signum sin sinh size skewness slice smallint
some sort_array soundex space split split_part sqrt stack startswith state_duration state_parts std stddev stddev_pop
stddev_samp str_to_map stream string string_agg struct substr substring substring_index sum table tan tanh time_bucket
time_weighted_avg timestamp timestamp_micros timestamp_millis timestamp_seconds timestampadd timestampdiff tinyint
to_base32 to_binary to_char to_csv to_date to_json to_number to_timestamp to_timestamp_ltz to_timestamp_ntz
to_unix_timestamp to_utc_timestamp to_varchar transform transform_keys transform_values translate trim true trunc
try_add try_avg try_cast try_divide try_element_at try_make_interval try_make_timestamp try_make_timestamp_ltz
try_make_timestamp_ntz try_mod try_multiply try_parse_url try_subtract try_sum try_to_binary try_to_date try_to_number
try_to_timestamp try_url_decode try_validate_utf8 typeof ucase unbase64 unhex unix_date unix_micros unix_millis
unix_seconds unix_timestamp upper url_decode url_encode validate_utf8 values var_pop var_samp variance weekday
weekofyear width_bucket window window_time xxhash64 year zeroifnull zip_with`)
