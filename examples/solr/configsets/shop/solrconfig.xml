<config>
  <luceneMatchVersion>9.7</luceneMatchVersion>
  <schemaFactory class="ClassicIndexSchemaFactory"/>
  <updateHandler>
    <updateLog/>
  </updateHandler>
  <updateRequestProcessorChain name="tidy" default="true">
    <processor class="solr.TrimFieldUpdateProcessorFactory"/>
    <processor class="solr.RunUpdateProcessorFactory"/>
  </updateRequestProcessorChain>
  <requestHandler name="/select" class="solr.SearchHandler">
    <lst name="defaults">
      <str name="df">name</str>
    </lst>
  </requestHandler>
</config>
