import java.util.Map;
import java.util.Set;
import org.apache.lucene.analysis.TokenStream;
import org.apache.lucene.analysis.email.UAX29URLEmailTokenizer;
import org.elasticsearch.cluster.metadata.DataStream;
import org.elasticsearch.features.FeatureSpecification;
import org.elasticsearch.features.NodeFeature;
import org.elasticsearch.index.analysis.TokenFilterFactory;
import org.elasticsearch.index.analysis.TokenizerFactory;
import org.elasticsearch.index.mapper.Mapper;
import org.elasticsearch.index.mapper.TextFieldMapper;
import org.elasticsearch.indices.analysis.AnalysisModule.AnalysisProvider;
import org.elasticsearch.plugins.AnalysisPlugin;
import org.elasticsearch.plugins.MapperPlugin;
import org.elasticsearch.plugins.Plugin;

/** What Elasticsearch's reduced archive lacks for API keys and for the failure store. */
public class Missing extends Plugin implements AnalysisPlugin, MapperPlugin {
  /** The failure store's index has a field of this type. */
  @Override
  public Map<String, Mapper.TypeParser> getMappers() {
    return Map.of("match_only_text", TextFieldMapper.PARSER);
  }

  /** The index of API keys names these for searches by e-mail address, which no test makes. */
  @Override
  public Map<String, AnalysisProvider<TokenFilterFactory>> getTokenFilters() {
    AnalysisProvider<TokenFilterFactory> idle = (_, _, name, _) -> new Idle(name);
    return Map.of("pattern_capture", idle, "unique", idle);
  }

  @Override
  public Map<String, AnalysisProvider<TokenizerFactory>> getTokenizers() {
    return Map.of("uax_url_email", (_, _, name, _) -> TokenizerFactory.newFactory(name, UAX29URLEmailTokenizer::new));
  }

  record Idle(String name) implements TokenFilterFactory {
    @Override
    public TokenStream create(TokenStream tokens) {
      return tokens;
    }
  }

  /** The server has the failure store, but uses it only if a module announces it. */
  public static class Features implements FeatureSpecification {
    @Override
    public Set<NodeFeature> getFeatures() {
      return Set.of(DataStream.DATA_STREAM_FAILURE_STORE_FEATURE);
    }
  }
}
